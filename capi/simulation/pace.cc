#include "capi/simulation/pace.h"

#include "capi/simulation/run.h"

namespace aspen::simulation {
namespace {

constexpr DurationNs kRounding = kMicrosecond;  // bindings keep their timers as floats

}  // namespace

void Pace::extend(DurationNs time) {
  happened_ = run_.now();
  quiet_ = std::max(quiet_, happened_ + time);
}

void Pace::starting(uint32_t host) {
  starting_.emplace(host, run_.now() + kStartTimeMax);
}

void Pace::started(uint32_t host) {
  // It may be in a short sleep, which the looks at the other hosts would hide.
  if (starting_.erase(host) > 0 && !starting_.empty()) extend(kShortSleep);
}

bool Pace::is_over(bool working, TimeNs timer) {
  const TimeNs now = run_.now();
  std::erase_if(starting_, [&](const auto& entry) { return entry.second < now; });
  if (!has_come(quiet_)) return false;
  if ((working || awaits_host()) && !has_come(happened_ + kSlowStepTime)) return false;
  if (timer > awaited_ && is_sleep(timer, std::min(kShortSleep, kDelayMax - waited_))) {
    waited_ += timer - now;
    awaited_ = timer;
  }
  return has_come(awaited_ + kRounding);  // the sleeper runs first
}

void Pace::begin_step(TimeNs timer) {
  if (is_sleep(timer, kDelayMax)) outrun_ = timer;
}

bool Pace::outran_sleep() const {
  return std::abs(outrun_ - run_.now()) <= kRounding;
}

// A node is opening, or the test is about to see that a program has started.
bool Pace::awaits_host() {
  return std::ranges::any_of(run_.nodes(), [&](const HostedNode* node) {
    return node->id().empty() || (starting_.contains(node->host()) && node->calls().empty());
  });
}

// Go does not tell its timers.
bool Pace::is_sleep(TimeNs timer, DurationNs most) const {
  return !run_.options().unordered && starting_.empty() && timer >= run_.now() &&
         timer - run_.now() <= most + kRounding;
}

bool Pace::has_come(TimeNs time) {
  if (time <= run_.now()) return true;
  if (std::exchange(alarm_, time) != time) run_.at(time, [] {});
  return false;
}

}  // namespace aspen::simulation
