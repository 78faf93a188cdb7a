// Lets the waits that a program has asked for follow a simulation that skips idle time.
//
// A skip (capi/simulation/idle.h) moves wall clocks but not monotonic ones, or every connection would end. So
// whatever measures a duration of the user's, such as a TTL, says when it is due and is told of each skip.
// Outside a simulation nothing is registered or allocated.
//
// Thread safety: none; the engine thread.
#pragma once

#include <atomic>
#include <memory>

#include "core/rt/cx.h"
#include "core/rt/task.h"

namespace aspen::rt {

struct IdleTime {
  // In a simulation every holder renews at least this often, so a leader soon knows which leases are kept.
  static constexpr DurationNs kRenewalPeriod = kSecond;
  // A lease that was last renewed longer ago is not being kept, so skipped time counts for it.
  static constexpr DurationNs kKeptAgeMax = 2 * kRenewalPeriod;

  struct Wait : ListNode<Wait> {
    Executor* executor = nullptr;
    const char* name = "";
    // The time until it is due, or kNever; 0 keeps the world running. It gets how long programs were silent.
    std::function<DurationNs(DurationNs silence)> left;
    // May only change numbers and timers, because its host may be paused.
    std::function<void(DurationNs time)> skip;
  };

  // Null outside a simulation.
  static inline std::atomic<IdleTime*> current = nullptr;

  List<Wait, Wait> waits;
  DurationNs skipped = 0;
};

// A monotonic time plus this one counts skips too.
inline DurationNs skipped_time() {
  const IdleTime* idle = IdleTime::current;
  return idle != nullptr ? idle->skipped : 0;
}

inline DurationNs renewal_period(DurationNs usual) {
  return IdleTime::current != nullptr ? std::min(usual, IdleTime::kRenewalPeriod) : usual;
}

// The wait is registered for as long as this lives.
using IdleWait = std::unique_ptr<IdleTime::Wait>;

template <typename Left, typename Skip>
IdleWait idle_wait(Executor& executor, const char* name, Left left, Skip skip) {
  IdleTime* idle = IdleTime::current;
  if (idle == nullptr) return nullptr;
  auto wait = std::make_unique<IdleTime::Wait>();
  wait->executor = &executor;
  wait->name = name;
  wait->left = std::move(left);
  wait->skip = std::move(skip);
  idle->waits.push_back(*wait);
  return wait;
}

// No time is skipped during the next `time`.
IdleWait stay_busy(Executor& executor, DurationNs time);

// As Timer, but skipped time counts.
class ProgramTimer {
 public:
  // A skip ends before an exact timer. A lazy one, for housekeeping, fires after the skip that passed it.
  enum class Kind : uint8_t { exact, lazy };

  ProgramTimer(Executor& executor, std::function<void()> fire, Kind kind = Kind::exact);

  void arm(TimeNs at) { timer_.arm(at_ = at); }
  void disarm() { timer_.disarm(); }

 private:
  Timer timer_;
  TimeNs at_ = kNever;
  IdleWait wait_;
};

// As Cx::sleep, with a ProgramTimer.
Task<Result<>> program_sleep(Cx& cx, DurationNs time, ProgramTimer::Kind kind = ProgramTimer::Kind::exact);

}  // namespace aspen::rt
