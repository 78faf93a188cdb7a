#include "core/node/lifetime.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::node {
namespace {

// So near the deadline, operations time out by themselves, with errors that say what they were waiting for.
constexpr DurationNs kLastMoment = 50 * kMillisecond;

}  // namespace

Submitter& Submitter::here() {
  thread_local Submitter own{
      .origin = {}, .lifetime = {}, .thread = static_cast<uint64_t>(syscall(SYS_gettid))};
  return own;
}

Lifetime::Tie::~Tie() {
  const std::lock_guard lock(lifetime->mutex_);
  unlink();
}

Lifetime::Lifetime(rt::Env& clock, DurationNs timeout, Reach reach) : clock_(clock), reach_(reach) {
  if (const TimeNs now = clock.now(); timeout > 0 && timeout < kNever - now) deadline_ = now + timeout;
}

DurationNs Lifetime::limit(DurationNs timeout) const {
  if (deadline_ == kNever) return timeout;
  const DurationNs left = std::max<DurationNs>(deadline_ - clock_.now(), 1);
  return timeout > 0 ? std::min(timeout, left) : left;
}

Result<std::unique_ptr<Lifetime::Tie>> Lifetime::tie(std::function<void()> cancel) {
  const bool expired = clock_.now() >= deadline_;
  const std::lock_guard lock(mutex_);
  if (expired || ended_) {
    return std::unexpected(Error(
        expired ? Code::DEADLINE_EXCEEDED : Code::CANCELLED, Applied::NO,
        fmt::format(
            "the operation was not started: the call that this handler serves has "
            "{}; use detached() for work that must outlive it, or in C aspen_set_origin without a lifetime",
            expired ? "timed out" : "ended")));
  }
  auto made = std::make_unique<Tie>();
  made->lifetime = shared_from_this();
  made->cancel = std::move(cancel);
  ties_.push_back(*made);
  return made;
}

void Lifetime::end() {
  const bool last_moment = clock_.now() > deadline_ - kLastMoment;
  const std::lock_guard lock(mutex_);
  ended_ = true;
  if (last_moment || ASPEN_MUTANT("lifetime-end-cancels-nothing")) return;
  while (Tie* tie = ties_.pop_front()) tie->cancel();
}

}  // namespace aspen::node
