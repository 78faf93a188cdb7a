#include "core/rt/polling_budget.h"

#include <algorithm>
#include <atomic>
#include <ctime>
#include <utility>

#include "core/base/mutant.h"

namespace aspen::rt {
namespace {

constexpr DurationNs kBudgetPeriod = 2 * kMillisecond;
constexpr uint32_t kPeriodsPerMeasurement = 16;  // reading the CPU time is a system call
constexpr DurationNs kSavedMax = 5 * kMillisecond;
constexpr DurationNs kDebtMax = kMillisecond;
constexpr DurationNs kEarnedPerWait = 10 * kMicrosecond;
constexpr DurationNs kEarnedPerExchange = 700 * kMicrosecond;  // a call to Python, with all threads asleep

std::atomic<bool> polling_allowed = true;
// Odd until a thread has seen it. So a batch of requests writes it only once.
alignas(64) std::atomic<uint64_t> exchanges = 0;

thread_local bool has_asked = false;
thread_local bool has_answered = false;

uint64_t see_exchanges() {
  uint64_t count = exchanges.load(std::memory_order_relaxed);
  if (count % 2 == 1) exchanges.store(++count, std::memory_order_relaxed);
  return count;
}

void note_exchange() {
  const uint64_t count = exchanges.load(std::memory_order_relaxed);
  if (count % 2 == 0) exchanges.store(count + 1, std::memory_order_relaxed);
}

}  // namespace

void note_own_answer() {
  has_answered = true;
  note_exchange();
}

bool take_own_answer() {
  return std::exchange(has_answered, false);
}

void note_own_request() {
  has_asked = true;
  note_exchange();
}

bool take_own_request() {
  return std::exchange(has_asked, false);
}

void allow_polling(bool allowed) {
  polling_allowed = allowed;
}

DurationNs thread_cpu_time() {
  timespec used{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return (used.tv_sec * kSecond) + used.tv_nsec;
}

bool PollingBudget::allows(TimeNs now) {
  if (!polling_allowed.load(std::memory_order_relaxed)) return false;
  const uint64_t seen = see_exchanges();
  ++(std::exchange(exchanges_seen_, seen) != seen ? exchanges_ : other_waits_);
  if (now - since_ >= kBudgetPeriod) end_period(now);
  return saved_ > 0 || ASPEN_MUTANT("rt-polling-without-budget");
}

void PollingBudget::end_period(TimeNs now) {
  if (periods_++ % kPeriodsPerMeasurement == 0) measure_work(now);
  const DurationNs elapsed = now - std::exchange(since_, now);
  const auto work = static_cast<DurationNs>(work_share_ * static_cast<double>(elapsed));
  // Batches of requests pass through four threads, so each waits for the other three.
  const DurationNs for_work = exchanges_ > other_waits_ / 2 ? 3 * work : work / 2;
  const DurationNs earned = for_work + (exchanges_ * kEarnedPerExchange) + (other_waits_ * kEarnedPerWait);
  // One stall, such as a lost time slice, does not use up the savings.
  const DurationNs balance = std::max(earned - (elapsed - work), -kBudgetPeriod);
  saved_ = std::clamp(saved_ + balance, -kDebtMax, kSavedMax);
  exchanges_ = other_waits_ = 0;
}

void PollingBudget::measure_work(TimeNs now) {
  const DurationNs cpu = cpu_time_();
  const DurationNs work = cpu - std::exchange(cpu_before_, cpu) - std::exchange(polled_, 0);
  const DurationNs elapsed = now - std::exchange(measured_at_, now);
  work_share_ = std::clamp(static_cast<double>(work) / static_cast<double>(elapsed), 0.0, 1.0);
}

}  // namespace aspen::rt
