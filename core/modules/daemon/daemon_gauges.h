// The gauges of daemons with problems. They take a listing of all daemons, so a scrape makes one only when
// the last is old. The listing outlives a scrape that cannot wait for it, and serves the next.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/monitor/host.h"
#include "core/rt/notify.h"

namespace aspen::monitor {

class DaemonGauges {
 public:
  DaemonGauges(rt::Region& background, Host& host) : background_(background), host_(host) {}

  // Waits for at most `patience`.
  rt::Task<void> refresh(rt::Cx& cx, DurationNs patience);
  // Empty if the latest listing failed.
  const module::Counters& values() const { return values_; }

 private:
  rt::Task<Result<>> list(rt::Cx& cx);

  rt::Region& background_;
  Host& host_;
  module::Counters values_;
  TimeNs due_ = 0;  // kNever during a listing
  rt::Notify listed_;
};

}  // namespace aspen::monitor
