#include "core/rt/retry_gate.h"

namespace aspen::rt {

bool RetryBudget::allows(TimeNs now) {
  if (now < refill_at_) return balance_ > 0;
  // On a long path, the refusals belong to an earlier period with fewer retries.
  if (8 * refused_ > taken_) {
    rate_ = kRateMin;
  } else if (balance_ <= 0) {
    rate_ = std::min(2 * rate_, kRateMax);
  }
  balance_ = std::min<int64_t>(balance_, 0) + rate_;
  refill_at_ = now + kPeriod;
  taken_ = refused_ = 0;
  return balance_ > 0;
}

void RetryBudget::spend(size_t bytes) {
  balance_ -= static_cast<int64_t>(bytes) + kRetryOverheadBytes;
  ++taken_;
}

Task<Result<>> RetryGate::wait(Cx& cx, DurationNs pause, size_t bytes, TimeNs latest) {
  budget_.note_refusal();
  ASPEN_CO_CHECK(co_await cx.sleep(pause));
  Oneshot<bool> passed;
  Timer patience(executor_, [&passed] { passed.set(true); });
  if (latest != kNever) patience.arm(latest);
  const uint64_t key = ++last_key_;
  waiting_.push({bytes, &passed}, bytes, {.key = key, .deadline = cx.deadline()}, cx.now());
  if (!timer_.armed()) open();
  std::ignore = co_await passed.recv(cx);
  waiting_.remove(key);
  co_return cx.checkpoint();
}

void RetryGate::open() {
  while (!waiting_.empty() && budget_.allows(executor_.now())) {
    const Retry next = waiting_.pop(executor_.now());
    budget_.spend(next.bytes);
    next.passed->set(true);
  }
  if (!waiting_.empty()) timer_.arm(executor_.now() + RetryBudget::kPeriod);
}

}  // namespace aspen::rt
