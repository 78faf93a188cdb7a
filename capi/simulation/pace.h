// Says when a step of the exhaustive search is over. A step has to last until all that it causes is pending,
// and no longer, because its time counts against the program's timeouts.
//
// Thread safety: under Run::mutex.
#pragma once

#include <map>

#include "core/base/time.h"

namespace aspen::simulation {

class Run;

class Pace {
 public:
  explicit Pace(Run& run) : run_(run) {}

  // Something has happened, whose consequences can take so long.
  void extend(DurationNs time);
  // The test waits for the host's program to start, and looks from time to time whether it has.
  void starting(uint32_t host);
  void started(uint32_t host);
  // `working`: an operation is under way, or has blocked. `timer`: when the program wakes by itself.
  bool is_over(bool working, TimeNs timer);
  void begin_step(TimeNs timer);
  // A sleep ends now, which slower operations would have outlasted.
  bool outran_sleep() const;

 private:
  bool awaits_host();
  bool is_sleep(TimeNs timer, DurationNs most) const;
  bool has_come(TimeNs time);

  Run& run_;
  TimeNs happened_ = 0;
  TimeNs quiet_ = 0;
  TimeNs alarm_ = 0;
  TimeNs awaited_ = 0;  // this and the next are ends of sleeps
  TimeNs outrun_ = kNever;
  DurationNs waited_ = 0;                // for sleeps
  std::map<uint32_t, TimeNs> starting_;  // by host, when the test stops looking
};

}  // namespace aspen::simulation
