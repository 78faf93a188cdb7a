#include "core/modules/daemon/placement/shutdown.h"

#include "core/modules/daemon/placement/edit.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {

rt::Task<void> ask_to_shut_down(rt::Cx& cx, Services& services, std::string name, Stored known,
                                DurationNs time, bool is_final) {
  const TimeNs end = cx.after(time);
  const rt::IdleWait timed = rt::stay_busy(cx.executor(), time);
  std::ignore = co_await within(cx, time, [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (rt::Backoff backoff = kRetries;;) {
      ASPEN_CO_TRY(const Stored stored, co_await services.storage(name).read(task));
      const Record& record = stored.record;
      if (stored.life != known.life || record.exit.count != known.record.exit.count || !is_alive(stored) ||
          !stored.owner)
        co_return Result<>();
      if (co_await services.links.connect(task, record.host)) {
        if (!services.links.takes(record.host, kHeadersVersion)) co_return Result<>();
        const Close request{record.epoch, std::max<DurationNs>(end - task.now(), 0), is_final};
        ASPEN_CO_CHECK(co_await services.links.ask(task, record.host, name, request));
      }
      ASPEN_CO_CHECK(co_await task.sleep(backoff.next()));
    }
  });
}

rt::Task<Result<>> shut_down_instance(rt::Cx& cx, Services& services, Instance& instance, Close request) {
  if (instance.owner().epoch != request.epoch) co_return fail(kFenced, "it has moved or restarted");
  const Result<> prepared = co_await within(
      cx, request.timeout, [&](rt::Cx& task) { return instance.prepare_shutdown(task, false); });
  const bool overdue = !prepared && prepared.error().code == Code::DEADLINE_EXCEEDED;
  for (Storage storage = services.storage(instance.name());;) {
    Result<Stored> stored = co_await storage.read(cx);
    if (!stored || stored->owner != instance.owner()) break;
    mark_exited(stored->record, ExitKind::shutdown, overdue ? kOverdueShutdown : "");
    stored->record.exit.is_final = request.is_final;
    const Result<> released = co_await storage.release(cx, *std::move(stored));
    if (released || released.error().code != kFenced) break;
  }
  instance.end({kFenced, "it was shut down"});
  co_return Result<>();
}

}  // namespace aspen::daemon
