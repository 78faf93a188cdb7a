// The gauges of daemons with problems. They take a listing of all daemons, so a scrape makes one only when
// the last is old. The listing outlives a scrape that cannot wait for it, and serves the next.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/daemon_problems.h"
#include "core/modules/daemon/daemons.h"
#include "core/rt/notify.h"

namespace aspen::daemon {

// Adds each daemon that this node's ticket may see, for at most `time`. After an error, `into` has the first.
rt::Task<Result<>> list_problems(rt::Cx& cx, Daemons& daemons, DurationNs time, DaemonProblems& into);

class DaemonGauges {
 public:
  DaemonGauges(rt::Region& background, Daemons& daemons) : background_(background), daemons_(daemons) {}

  // Waits for at most `patience`. Empty if the latest listing failed.
  rt::Task<module::Counters> read(rt::Cx& cx, DurationNs patience);

 private:
  rt::Task<Result<>> list(rt::Cx& cx);

  rt::Region& background_;
  Daemons& daemons_;
  module::Counters values_;
  TimeNs due_ = 0;  // kNever during a listing
  rt::Notify listed_;
};

}  // namespace aspen::daemon
