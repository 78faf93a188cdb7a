#include "core/modules/daemon/daemon_gauges.h"

#include "core/rt/timeout.h"

namespace aspen::daemon {

rt::Task<Result<>> list_problems(rt::Cx& cx, Daemons& daemons, DurationNs time, DaemonProblems& into) {
  co_return co_await rt::timeout(cx, time, [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (std::string after;;) {
      ASPEN_CO_TRY(std::vector<Info> page, co_await daemons.list(task, after));
      if (page.empty()) co_return Result<>();
      after = page.back().name;
      for (Info& info : page) {
        if (info.revoked) info.phase = "revoked";
        if (info.needs_courier) info.phase = "recovering";
        if (info.quarantines) info.phase = "quarantining";
        into.add(std::move(info.name), info.phase, std::move(info.problem));
      }
    }
  });
}

rt::Task<module::Counters> DaemonGauges::read(rt::Cx& cx, DurationNs patience) {
  if (cx.now() < due_) co_return values_;
  due_ = kNever;
  background_.spawn("daemon gauges", [this](rt::Cx& task) { return list(task); });
  std::ignore = co_await rt::timeout(cx, patience, [this](rt::Cx& task) -> rt::Task<Result<>> {
    while (due_ == kNever) ASPEN_CO_CHECK(co_await listed_.wait(task));
    co_return Result<>();
  });
  co_return values_;
}

rt::Task<Result<>> DaemonGauges::list(rt::Cx& cx) {
  const TimeNs began = cx.now();
  DaemonProblems found;
  const Result<> listed = co_await list_problems(cx, daemons_, kDaemonListingTimeMax, found);
  values_ = listed ? found.gauges() : module::Counters();
  // A listing that gave up waiting for the quorum has cost nothing.
  const DurationNs cost = found.checked > 0 ? cx.now() - began : 0;
  due_ = cx.after(std::max(kDaemonGaugesTime, kDaemonListingPauseFactor * cost));
  listed_.notify_all();
  co_return Result<>();
}

}  // namespace aspen::daemon
