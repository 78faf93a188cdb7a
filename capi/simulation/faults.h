// The faults of a run: those that the test asks for, and random ones.
//
// Random faults are numbered. Each one's time, kind, target and length come from the seed and its number,
// and not from what the program does. So a run can leave some out and keep the others, which shrinks a
// failure. Half of a program's faults wait for one of its next calls to complete, because the gaps between
// two calls are where programs break and are too short to hit by chance. aims.h adds more of those.
//
// Invariants: random faults impair one member at a time, and never cut the test off.
// Thread safety: under Run::mutex.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/time.h"
#include "core/lab/world/random.h"

namespace aspen::simulation {

class Run;

class Faults {
 public:
  enum class Kind : uint8_t { crash, pause, partition, loss, latency, reset, slow_disk, full_disk, cancel };
  struct Fault {
    Kind kind;
    uint32_t host = 0;
    uint32_t other = 0;       // of a partition; `host`: all
    DurationNs lasts = 0;     // 0: until it is undone
    uint32_t number = 0;      // 0: the test asked for it
    double strength = 0;      // 0 to 1
    std::string moment = {};  // of an aimed one, such as " before commit"
  };

  // `only`: the numbers of the random faults that happen; without it, all do. `varies`: as in Trial.
  Faults(Run& run, std::optional<std::vector<uint32_t>> only, bool varies)
      : run_(run), only_(std::move(only)), varies_(varies) {}

  // As aspen_sim_inject and aspen_sim_faults.
  Result<> inject(int32_t action, uint32_t host, uint32_t other, DurationNs duration);
  Result<> set_random(std::string_view kinds);
  // Ends all faults, except that programs that the test has crashed stay down.
  void heal();
  std::vector<uint32_t> injected() const { return {injected_.begin(), injected_.end()}; }
  bool were_refused() const { return refused_; }  // random ones, by the exhaustive search

  bool random() const { return !allowed_.empty(); }
  bool allows(Kind kind) const { return std::ranges::find(allowed_, kind) != allowed_.end(); }
  // Whether the aimed fault, delay or thread switch with that number happens. It then counts as injected.
  bool admit(uint32_t number) { return varies_ && take(number); }
  // Injects it before the program runs again.
  void strike(Fault fault) { aimed_.push_back(std::move(fault)); }
  // A caller with a long timeout means to outlast the faults.
  static bool may_cancel(DurationNs timeout);

  void count_call(uint32_t host);
  // Injects the aimed faults, and those whose call has completed. Not from inside an engine.
  void spring_traps();

  void calm_network();
  void apply_cuts();
  void apply_disk(uint32_t host);

 private:
  using Undo = std::function<void()>;
  struct Trap {
    Fault fault;
    uint64_t calls_left;
  };
  struct Active {
    Fault fault;
    Undo undo;
  };

  bool take(uint32_t number);
  void plan(TimeNs after);
  void draw(lab::Random& random, uint32_t number, TimeNs time);
  void begin(const Fault& fault);
  // These return null if the fault cannot happen now.
  Undo impair_host(const Fault& fault);
  Undo impair_network(const Fault& fault);
  Undo cancel_calls(uint32_t provider);
  void end_if(const std::function<bool(const Fault&)>& chosen);
  void end(uint64_t id);
  std::string describe(const Fault& fault);
  void set_paused(uint32_t host, bool paused);

  Run& run_;
  const std::optional<std::vector<uint32_t>> only_;
  const bool varies_;
  bool refused_ = false;
  std::set<uint32_t> injected_;
  std::vector<Fault> aimed_;
  std::map<uint64_t, Active> active_;
  uint64_t last_id_ = 0;
  std::map<uint32_t, Trap> traps_;  // by host

  std::vector<Kind> allowed_;
  std::vector<Kind> kinds_;  // those of them that come at random times
  uint32_t period_ = 0;      // counts calls of set_random
  uint32_t planned_ = 0;
  TimeNs period_began_ = 0;
  DurationNs gap_mean_ = 0;
  TimeNs members_sound_at_ = 0;
};

}  // namespace aspen::simulation
