// Aims delays and faults at the moments just before and after a program's operations.
//
// Programs break between an effect and its record, and that gap takes no virtual time, so a fault at a random
// time never hits it. Moments that look alike are one *site*. Each site has a small deck of
// faults, which is dealt out among the seeds 1 to 10, again among 11 to 20, and so on. So ten seeds try each
// fault there, where independent draws would repeat some and miss others. Later visits are struck ever more
// rarely.
//
// A fault's number comes from its site and visit, so it stays when a failure is shrunk.
//
// Thread safety: under Run::mutex.
#pragma once

#include <span>

#include "capi/simulation/faults.h"
#include "capi/simulation/intent.h"

namespace aspen::simulation {

class Aims {
 public:
  struct Card {
    Faults::Kind kind;
    bool always = false;  // also while attempts are scarce, and have to last for the later sites
  };

  explicit Aims(Run& run) : run_(run) {}

  // Random faults begin or end.
  void reset();
  // Faults hide each other. So most seeds have few at random times, and none while an aimed one takes its
  // course.
  bool wants_few_faults() const;
  bool wants_calm() const;
  // How long to hold the operation. With 0, a fault strikes first.
  std::optional<DurationNs> before(uint32_t host, const Intent& intent);
  // How long the result of a read takes longer.
  DurationNs lateness(uint32_t host, const Intent& intent, DurationNs timeout);
  // The operation has succeeded. True if it is to time out all the same.
  bool after(uint32_t host, const Intent& intent, DurationNs timeout);

 private:
  struct Visit {
    uint64_t count;  // from 1
    uint32_t number;
    bool plays;
    lab::Random random;
  };
  struct Program {
    std::string_view previous;  // its last operation
    bool leases = false;
    bool serves = false;
    int64_t moments = 0;  // since it got its work
    TimeNs last_effect = -1;
  };

  // This seed's place, from 0, in a shuffle of `count` seats.
  size_t deal(std::string_view what, uint64_t round, size_t seat, size_t count) const;
  size_t fault_seat() const;
  Visit visit(const std::string& name);
  DurationNs delay(std::string_view what, uint32_t host, const Intent& intent, DurationNs most);
  std::optional<Faults::Fault> aim(std::string_view moment, uint32_t host, const Intent& intent,
                                   std::span<const Card> deck, bool cancellable);
  bool is_sound() const;

  Run& run_;
  std::map<uint64_t, uint64_t> visits_;   // by site
  std::map<uint32_t, Program> programs_;  // by host
  std::set<std::string> struck_;          // sites, in this period
  uint64_t period_ = 0;
  int64_t moments_spared_ = 0;
  int64_t retry_moments_ = 0;       // until the work is back where the last fault ended it
  std::optional<TimeNs> sound_at_;  // after the last aimed fault
  size_t faults_ = 0;
  size_t delays_ = 0;
  TimeNs delayed_until_ = 0;  // one at a time, because two would cancel each other out
};

}  // namespace aspen::simulation
