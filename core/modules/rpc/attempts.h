// Runs the attempts of a call as its options ask: breaker(retry(timeout(hedge(attempt)))).
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/rpc/validate.h"
#include "core/rt/circuit_breaker.h"

namespace aspen::rpc {

class Attempts {
 public:
  // May be entered again while it runs. `repeatable`: another one would follow, even if this one may have
  // run.
  using Attempt = std::function<rt::Task<Result<>>(rt::Cx&, bool repeatable)>;

  // False for a plain call, which bypasses this class.
  static bool needed(const CallOptions& options) {
    return options.attempts_max > 1 || options.attempt_timeout > 0 || options.hedge_after > 0 ||
           options.breaker_failures > 0;
  }

  // An error says "not applied" only if that holds for every attempt.
  rt::Task<Result<>> run(rt::Cx& cx, Target target, const CallOptions& options, Attempt attempt);
  void report(module::Counters& counters) const;

 private:
  struct Breaker {
    std::shared_ptr<rt::CircuitBreaker> state;  // shared with running calls, which may outlast its eviction
    TimeNs used = 0;
  };

  std::shared_ptr<rt::CircuitBreaker> breaker_for(rt::Cx& cx, Target target, const CallOptions& options);
  rt::Task<Result<>> retried(rt::Cx& cx, const CallOptions& options, const Attempt& attempt);
  rt::Task<Result<>> hedged(rt::Cx& cx, const CallOptions& options, const Attempt& attempt, size_t retries);

  std::map<std::string, Breaker> breakers_;
  uint64_t retries_ = 0;
  uint64_t hedges_ = 0;
  uint64_t rejections_ = 0;
};

}  // namespace aspen::rpc
