// Decides whether a thread may poll instead of sleeping (spinner.h).
//
// Polling shortens a wait by one wake-up, and costs all of that wait. So a thread polls only while its useful
// work would pay for polling through all of its idle time. It earns:
//   - a share of the CPU time that it works;
//   - for each wait, about the CPU time that a sleep and its wake-up take;
//   - much more for each exchange of a request and a reply, because the next request waits for that reply.
// A steady flow in one direction, as to a subscriber, has no exchanges.
//
// Thread safety: a budget belongs to one thread. The free functions may be called from any.
#pragma once

#include "core/base/time.h"

namespace aspen::rt {

// The calling thread has made a request, or has answered a peer.
void note_own_request();
void note_own_answer();
// Whether it has done so since it last asked.
bool take_own_request();
bool take_own_answer();
// For all threads of the process.
void allow_polling(bool allowed);

DurationNs thread_cpu_time();

class PollingBudget {
 public:
  using CpuClock = DurationNs (*)();

  explicit PollingBudget(CpuClock cpu_time) : cpu_time_(cpu_time) {}

  // Call it at the start of every wait.
  bool allows(TimeNs now);
  void spend(DurationNs polled) { polled_ += polled; }

 private:
  void end_period(TimeNs now);
  void measure_work(TimeNs now);

  CpuClock cpu_time_;
  DurationNs saved_ = 0;   // in earlier periods; below 0, a debt
  double work_share_ = 0;  // of its time, as last measured
  uint64_t exchanges_seen_ = 0;

  // Of the current period.
  TimeNs since_ = 0;
  int64_t exchanges_ = 0;
  int64_t other_waits_ = 0;

  // Of the current measurement of the thread's work.
  uint32_t periods_ = 0;
  TimeNs measured_at_ = 0;
  DurationNs cpu_before_ = 0;
  DurationNs polled_ = 0;
};

}  // namespace aspen::rt
