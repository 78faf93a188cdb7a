#include "core/modules/rpc/attempts.h"

#include "core/module/status.h"
#include "core/rt/hedge.h"
#include "core/rt/idle_time.h"
#include "core/rt/retry.h"
#include "core/rt/timeout.h"

namespace aspen::rpc {
namespace {

// An application status or BAD_REQUEST is the answer of a healthy service.
bool trips_breaker(const Error& error) {
  return error.retryable() || (error.code == code::REMOTE_ERROR && module::status_of(error) == 0);
}

}  // namespace

rt::Task<Result<>> Attempts::run(rt::Cx& cx, Target target, const CallOptions& options, Attempt attempt) {
  Applied applied = Applied::NO;
  bool attempted = false;
  rt::IdleWait backoff;
  const Attempt recorded = [&](rt::Cx& task, bool repeatable) -> rt::Task<Result<>> {
    const rt::IdleWait timed =
        rt::stay_busy(task.executor(), std::max(options.attempt_timeout, options.hedge_after));
    Result<> result = co_await attempt(task, repeatable);
    if (ASPEN_MUTANT("rpc-forgets-earlier-attempts")) applied = Applied::NO;
    if (result || result.error().applied == Applied::MAYBE) applied = Applied::MAYBE;
    attempted = true;
    backoff = rt::stay_busy(task.executor(), std::max(options.backoff, kBackoffMax));
    co_return result;
  };
  const auto all = [&](rt::Cx& task) { return retried(task, options, recorded); };
  const auto breaker = options.breaker_failures > 0 ? breaker_for(cx, target, options) : nullptr;
  Result<> result = co_await (breaker ? breaker->run(cx, all) : all(cx));
  if (result) co_return result;

  Error& error = result.error();
  if (!attempted) {
    if (error.code == Code::UNAVAILABLE) ++rejections_;
    error.message = fmt::format("cannot call {}.{}: {}", target.service, target.method, error.message);
  } else if (error.applied == Applied::NO && applied == Applied::MAYBE) {
    error.message += "; another attempt may have run";
  }
  error.applied = applied;
  co_return result;
}

rt::Task<Result<>> Attempts::retried(rt::Cx& cx, const CallOptions& options, const Attempt& attempt) {
  const rt::RetryOptions retry{
      .attempts_max = std::max(options.attempts_max, 1u),
      .backoff_base = options.backoff > 0 ? options.backoff : kBackoff,
      .backoff_max = std::max(options.backoff, kBackoffMax),
      .idempotent = !options.idempotency_key.empty() || ASPEN_MUTANT("rpc-retries-without-key")};
  return rt::retry(cx, retry, [&](rt::Cx& task, size_t number) {
    if (number > 0) ++retries_;
    if (options.attempt_timeout == 0) return hedged(task, options, attempt, number);
    return rt::timeout(task, options.attempt_timeout,
                       [&, number](rt::Cx& timed) { return hedged(timed, options, attempt, number); });
  });
}

rt::Task<Result<>> Attempts::hedged(rt::Cx& cx, const CallOptions& options, const Attempt& attempt,
                                    size_t retries) {
  const bool repeatable = !options.idempotency_key.empty() && retries + 1 < options.attempts_max;
  if (options.hedge_after == 0) return attempt(cx, repeatable);
  return rt::hedge(cx, {.delay = options.hedge_after}, [&, repeatable](rt::Cx& task, size_t number) {
    if (number > 0) ++hedges_;
    return attempt(task, repeatable);
  });
}

std::shared_ptr<rt::CircuitBreaker> Attempts::breaker_for(rt::Cx& cx, Target target,
                                                          const CallOptions& options) {
  const DurationNs cooldown = options.breaker_cooldown > 0 ? options.breaker_cooldown : kBreakerCooldown;
  std::string name = fmt::format("{}.{} {} {} {}", target.service, target.method, options.breaker_failures,
                                 cooldown, options.provider ? options.provider->view() : BytesView());
  for (const std::string& tag : options.tags) name.append(" ").append(tag);
  name.append("\n").append(options.where);
  if (breakers_.size() >= kBreakersMax && !breakers_.contains(name)) {
    breakers_.erase(
        std::ranges::min_element(breakers_, {}, [](const auto& entry) { return entry.second.used; }));
  }
  Breaker& breaker = breakers_[name];
  if (!breaker.state) {
    breaker.state = std::make_shared<rt::CircuitBreaker>(
        cx.executor(),
        rt::CircuitBreakerOptions{
            .failures_max = options.breaker_failures, .open_for = cooldown, .counts = trips_breaker});
  }
  breaker.used = cx.now();
  return breaker.state;
}

void Attempts::report(module::Counters& counters) const {
  counters["retries_total"] = retries_;
  counters["hedges_total"] = hedges_;
  counters["breaker_rejections_total"] = rejections_;
}

}  // namespace aspen::rpc
