#include "core/modules/daemon/actors/actor_alarms.h"

#include "core/module/mirror.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {
namespace {

constexpr size_t kWokenForOutputsMax = kActorsWokenMax / 4;
constexpr DurationNs kScanTimePerAlarm = 200 * kMicrosecond;  // so a long backlog is scanned rarely
constexpr size_t kParkedChecksMax = 64;                       // in one scan

struct AlarmWatch {
  Services& daemons;
  std::shared_ptr<ActorKind> kind;
  std::function<void(const ActorAlarm&)> wake;
  std::string last_checked = {};

  WallNs wall() const { return std::max<WallNs>(daemons.node.executor.env().wall_now(), 0); }
  size_t space_below(size_t limit) const { return limit - std::min(limit, kind->woken); }

  void wake_own(const ActorAlarm& alarm) const {
    if (!kind->retiring && place_actor(daemons.mesh, {kind->name, alarm.name}) == daemons.id()) wake(alarm);
  }

  // An alarm stays until its actor's row has moved it, so one that has passed is looked at again.
  rt::Task<Result<>> scan_timers(rt::Cx& cx) {
    const module::Span span{actor_alarm_prefix(kind->name, 1), prefix_end(actor_alarm_prefix(kind->name))};
    kv::RangeRequest range{.start = span.start, .end = span.end, .limit = kPageRows, .keys_only = true};
    DurationNs delay = kTimerRecheckPeriod;
    uint64_t revision = 0;
    for (bool more = true; more;) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await daemons.node.store->range(cx, range));
      if (revision == 0) revision = page.revision;
      more = page.more;
      range.start = page.continuation;
      const WallNs now = wall();
      for (const kv::KeyRecord& row : page.entries) {
        const std::optional<ActorAlarm> alarm = parse_actor_alarm(row.key);
        if (!alarm) continue;
        delay = std::min(delay, alarm->due > now ? alarm->due - now : kRecheckPeriod);
        if (alarm->due > now || kind->woken >= kActorsWokenMax || kind->retiring) {
          more = false;
          break;
        }
        wake_own(*alarm);
      }
    }
    co_return co_await await_change(cx, span, revision, delay);
  }

  // Finds the outputs that another host has left. A few parked actors are read again too, in rotation:
  // another host may have changed their rows, or their authors may have been revoked.
  rt::Task<Result<>> scan_outputs(rt::Cx& cx) {
    const module::Span span{actor_alarm_prefix(kind->name), actor_alarm_prefix(kind->name, 1)};
    kv::RangeRequest range{.start = span.start, .end = span.end, .limit = kPageRows, .keys_only = true};
    DurationNs pause = kRecheckPeriod;
    size_t checks = 0;
    for (bool more = true; more;) {
      while (kind->woken >= kWokenForOutputsMax) ASPEN_CO_CHECK(co_await cx.sleep(kActorScanPeriod));
      ASPEN_CO_TRY(const kv::RangeReply page, co_await daemons.node.store->range(cx, range));
      if (range.start == span.start && page.entries.empty() && !page.more)
        co_return co_await await_change(cx, span, page.revision, kTimerRecheckPeriod);
      more = page.more;
      range.start = page.continuation;
      for (const kv::KeyRecord& row : page.entries) {
        const std::optional<ActorAlarm> alarm = parse_actor_alarm(row.key);
        if (!alarm) continue;
        pause += kScanTimePerAlarm;
        if (kind->backlog.is_parked(alarm->name)) {
          if (checks >= kParkedChecksMax || alarm->name <= last_checked) continue;
          ++checks;
          last_checked = alarm->name;
        }
        wake_own(*alarm);
      }
    }
    if (checks < kParkedChecksMax) last_checked.clear();
    // A receiver's host that gossip has missed would keep its senders parked.
    if (checks > 0)
      std::ignore =
          co_await within(cx, kRecheckPeriod, [this](rt::Cx& task) { return daemons.mesh.sync(task); });
    co_return co_await cx.sleep(pause);
  }

  rt::Task<Result<>> serve_backlog(rt::Cx& cx) {
    OutputBacklog& backlog = kind->backlog;
    for (std::string& name : backlog.take_due(wall(), space_below(kActorsWokenMax)))
      wake_own({std::move(name), 0});
    for (std::string& name : backlog.take_ready(cx.now(), space_below(kWokenForOutputsMax)))
      wake_own({std::move(name), 0});
    while (!backlog.has_waiting()) ASPEN_CO_CHECK(co_await kind->backlogged.wait(cx));
    co_return Result<>();
  }

  rt::Task<Result<>> await_change(rt::Cx& cx, module::Span span, uint64_t revision, DurationNs delay) const {
    co_return co_await first_of(
        cx, [&](rt::Cx& task) { return module::await_change(task, *daemons.node.store, span, revision); },
        [delay](rt::Cx& task) { return rt::program_sleep(task, delay, rt::ProgramTimer::Kind::lazy); });
  }
};

}  // namespace

void watch_actor_alarms(Services& daemons, std::shared_ptr<ActorKind> kind,
                        std::function<void(const ActorAlarm&)> wake) {
  const auto watch = std::make_shared<AlarmWatch>(daemons, std::move(kind), std::move(wake));
  for (const auto round : {&AlarmWatch::scan_timers, &AlarmWatch::scan_outputs, &AlarmWatch::serve_backlog}) {
    watch->kind->tasks.spawn("actor alarms", [watch, round](rt::Cx& cx) -> rt::Task<Result<>> {
      for (;;) {
        const Result<> done = co_await std::invoke(round, *watch, cx);
        ASPEN_CO_CHECK(co_await cx.sleep(done ? kActorScanPeriod : kRecheckPeriod));
      }
    });
  }
}

}  // namespace aspen::daemon
