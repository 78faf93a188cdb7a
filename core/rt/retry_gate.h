// Limits the retries of many callers together. With only a backoff each, thousands of refused callers would
// repeat the load that got them refused.
//
// Retries spend a budget of bytes per period. It stays small while they are refused, and otherwise doubles
// with each period that uses it up, so a backlog drains quickly once its cause has gone.
//
// Thread safety: none; one executor's thread.
#pragma once

#include "core/rt/fair_queue.h"
#include "core/rt/oneshot.h"

namespace aspen::rt {

class RetryBudget {
 public:
  static constexpr DurationNs kPeriod = 20 * kMillisecond;

  // False if retries have to wait for a later period.
  bool allows(TimeNs now);
  void spend(size_t bytes);
  void note_refusal() { ++refused_; }

 private:
  static constexpr int64_t kRetryOverheadBytes = 4 << 10;
  static constexpr int64_t kRateMin = 16 * kRetryOverheadBytes;
  static constexpr int64_t kRateMax = 64 << 20;

  int64_t rate_ = kRateMin;
  int64_t balance_ = 1;  // a large retry leaves a debt
  TimeNs refill_at_ = 0;
  size_t taken_ = 0;  // these two in the current period
  size_t refused_ = 0;
};

// A RetryBudget for tasks. Lifetime: it outlives its waiters.
class RetryGate {
 public:
  explicit RetryGate(Executor& executor) : executor_(executor), timer_(executor, [this] { open(); }) {}

  // After a refusal: waits for `pause`, and then for the budget, though not beyond `latest`.
  // Errors: the cancel reason.
  Task<Result<>> wait(Cx& cx, DurationNs pause, size_t bytes, TimeNs latest = kNever);

 private:
  struct Retry {
    size_t bytes;
    Oneshot<bool>* passed;
  };

  void open();

  Executor& executor_;
  RetryBudget budget_;
  FairQueue<Retry> waiting_;
  uint64_t last_key_ = 0;
  Timer timer_;
};

}  // namespace aspen::rt
