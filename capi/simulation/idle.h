// Tells how much time can be skipped, because simulating a month of heartbeats would take hours.
//
// A skip moves the program's clock and the machines' wall clocks, by which the store's timers are due. It
// does not move the engine's monotonic clocks, or every connection would end. Leases and other waits of the
// user's count it by themselves (core/rt/idle_time.h). The engine's own waits, such as elections and retries,
// must be over, so a skip needs 20 s of silence first.
//
// That would make two busy hours of a daily timer's year. So the kinds of events since the last silence form
// an episode, and one that has often been followed by the whole silence is routine: it needs only twice the
// longest time after which the cluster has ever continued it. After a fault nothing is routine.
//
// Thread safety: under Run::mutex.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "core/rt/idle_time.h"

namespace aspen::kv {
class StateMachine;
}

namespace aspen::node {
class Engine;
}

namespace aspen::simulation {

class Run;

class Idle {
 public:
  // Requires: the world has no node yet.
  explicit Idle(Run& run) : run_(run) { rt::IdleTime::current = &time_; }
  // The world has no node any more.
  static void end() { rt::IdleTime::current = nullptr; }

  // The program has called.
  void disturb();
  // An event of the timeline: a call has completed, or a fault began or ended.
  void disturb(uint32_t host, std::string_view kind, std::string_view text);
  // 0 if the world has to run. Over kRunTimeMax if nothing is due at all.
  DurationNs length();
  // Moves the machines' clocks by `most` or a little less, and returns by how much. Requires: 0 < most <=
  // length().
  DurationNs skip(DurationNs most);
  // Skips count as busy time too, so that a test that is stuck beside a periodic timer ends.
  DurationNs cost() const { return cost_; }

 private:
  struct Horizon {
    void add(DurationNs time, const char* name);

    DurationNs left = kNever;
    const char* what = "";
  };
  struct Experience {
    uint32_t silences = 0;
    DurationNs gap_max = 0;
  };

  bool is_silent();
  Experience& experience();
  Horizon survey();
  void survey(node::Engine& engine, WallNs wall, Horizon& horizon);
  void survey(const kv::StateMachine& store, WallNs wall, Horizon& horizon) const;
  WallNs ticket_end(const std::string& text);
  TimeNs busy_time() const;
  DurationNs silence() const { return busy_time() - disturbed_; }

  Run& run_;
  rt::IdleTime time_;
  TimeNs disturbed_ = 0;  // this and the next two by busy_time()
  TimeNs look_at_ = 0;
  TimeNs surveyed_ = kNever;
  TimeNs due_ = 0;                             // the world has to run from then on, by Run::now()
  std::map<std::string, WallNs> ticket_ends_;  // parsing checks signatures, which is slow

  std::set<std::string> episode_;
  bool faulted_ = false;  // in this episode
  bool silent_ = false;   // the episode is over
  std::map<std::set<std::string>, Experience> experiences_;
  Experience* experience_ = nullptr;  // of the episode, once it has been looked up

  DurationNs skipped_ = 0;    // since the episode
  DurationNs unnoticed_ = 0;  // skipped since the world last ran
  DurationNs cost_ = 0;
};

}  // namespace aspen::simulation
