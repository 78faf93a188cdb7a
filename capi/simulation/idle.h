// Tells how much time can be skipped, because simulating a month of heartbeats would take hours.
//
// A skip moves the program's clock and the machines' wall clocks, by which the store's timers are due. It
// does not move the engine's monotonic clocks, or every lease and connection would end. So it needs a world
// in which these decide nothing more: the program has been silent for longer than any lease lasts, which
// means that the engine renews those that are left.
//
// Thread safety: under Run::mutex.
#pragma once

#include <optional>

#include "core/base/time.h"

namespace aspen::kv {
class StateMachine;
}

namespace aspen::simulation {

class Run;

class Idle {
 public:
  explicit Idle(Run& run) : run_(run) {}

  // The program has called or was called, or a fault began or ended.
  void disturb();
  // 0 if the world has to run. Over kRunTimeMax if nothing is due at all.
  DurationNs length();
  // Skips count as busy time too, so that a test that is stuck beside a periodic timer ends.
  void count_skip() { cost_ += kMillisecond; }
  DurationNs cost() const { return cost_; }

 private:
  struct Horizon {
    TimeNs due = kNever;  // the world has to run from then on, by Run::now()
    DurationNs ttl_max = 0;
  };
  Horizon survey();
  void survey(const kv::StateMachine& store, Horizon& horizon);
  TimeNs busy_time() const;

  Run& run_;
  TimeNs disturbed_ = 0;  // this and the next by busy_time()
  TimeNs look_at_ = 0;
  std::optional<Horizon> horizon_;
  DurationNs cost_ = 0;
};

}  // namespace aspen::simulation
