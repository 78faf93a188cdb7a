#include "core/modules/daemon/daemon_gauges.h"

#include "core/rt/timeout.h"

namespace aspen::monitor {

rt::Task<void> DaemonGauges::refresh(rt::Cx& cx, DurationNs patience) {
  if (!host_.vitals() && !host_.hosts_daemons()) {
    values_.clear();
    co_return;
  }
  if (cx.now() < due_) co_return;
  due_ = kNever;
  background_.spawn("daemon gauges", [this](rt::Cx& task) { return list(task); });
  std::ignore = co_await rt::timeout(cx, patience, [this](rt::Cx& task) -> rt::Task<Result<>> {
    while (due_ == kNever) ASPEN_CO_CHECK(co_await listed_.wait(task));
    co_return Result<>();
  });
}

rt::Task<Result<>> DaemonGauges::list(rt::Cx& cx) {
  const TimeNs began = cx.now();
  DaemonProblems found;
  const Result<> listed = co_await rt::timeout(
      cx, kDaemonListingTimeMax, [&](rt::Cx& task) { return host_.check_daemons(task, found); });
  values_ = listed ? found.gauges() : module::Counters();
  // A listing that gave up waiting for the quorum has cost nothing.
  const DurationNs cost = found.checked > 0 ? cx.now() - began : 0;
  due_ = cx.after(std::max(kDaemonGaugesTime, kDaemonListingPauseFactor * cost));
  listed_.notify_all();
  co_return Result<>();
}

}  // namespace aspen::monitor
