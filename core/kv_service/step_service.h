// The leader's part in steps (kv/extension.h): it answers waiting clients and proposes ticks.
//
// A wait request names a system key and a revision, and is answered like a get once the key has changed
// since. The order of waiters is in the replicated state, so a wait can be repeated at the next leader.
//
// Limits: a wait counts against limits::kRequestsPerPeerMax, and is answered after kWaitTimeMax at the
// latest. Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/authorization.h"
#include "core/kv_service/replica.h"

namespace aspen::node {

class StepService {
 public:
  using Answer = std::move_only_function<void(Result<Bytes>)>;
  static constexpr DurationNs kWaitTimeMax = 30 * kSecond;

  StepService(rt::Executor& executor, Replica& replica);
  ~StepService();
  StepService(const StepService&) = delete;
  StepService& operator=(const StepService&) = delete;

  // As Extension's, for all steps of a transaction.
  Result<> check(const kv::Transaction& transaction) const;
  bool adds_data(const kv::Transaction& transaction) const;

  void wait(const Caller& caller, BytesView body, Answer answer);
  // Follows changes of leadership; runs until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  struct Wait {
    TimeNs until;
    Answer answer;
  };

  bool leads() const;
  Result<kv::GetReply> read(const Bytes& key) const;
  void answer(const Bytes& key);
  void tick_when_due();

  rt::Executor& executor_;
  Replica& replica_;
  std::multimap<Bytes, Wait> waits_;
  rt::Timer due_{executor_, [this] { tick_when_due(); }};
  bool ticking_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace aspen::node
