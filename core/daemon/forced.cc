#include "core/daemon/forced.h"

namespace aspen::daemon {
namespace {

rt::Task<Result<Stored>> change_migration(rt::Cx& cx, Storage storage, bool dry_run,
                                          void (*change)(Record&)) {
  ASPEN_CO_TRY(const Stored stored, co_await storage.find(cx));
  const auto none =
      fail(Code::NOT_FOUND, "{} has no migration that is before its cutover", label(storage.name()));
  if (!stored.hosted() || stored.record.migration == 0) co_return none;
  if (dry_run) co_return stored;
  bool changed = false;
  const Result<> written = co_await storage.update(cx, *stored.owner, [&](Record& record) {
    if (record.migration != stored.record.migration) return;
    change(record);
    changed = true;
  });
  if (written ? !changed : written.error().code == kFenced) co_return none;
  ASPEN_CO_CHECK(written);
  co_return stored;
}

}  // namespace

rt::Task<Result<Stored>> restart_daemon(rt::Cx& cx, Storage storage, bool dry_run) {
  ASPEN_CO_TRY(const Stored before, co_await storage.find(cx));
  for (Stored stored = before; !dry_run && stored.life == before.life &&
                               stored.record.restart_epoch == before.record.restart_epoch;) {
    stored.record.phase = Phase::recovering;
    stored.record.failure.reset();
    const Result<> released = co_await storage.release(cx, stored);
    if (released) break;
    if (released.error().code != kFenced) co_return std::unexpected(released.error());
    ASPEN_CO_TRY(stored, co_await storage.find(cx));
  }
  co_return before;
}

rt::Task<Result<Stored>> force_cutover(rt::Cx& cx, Storage storage, bool dry_run) {
  return change_migration(cx, std::move(storage), dry_run, [](Record& record) { record.forced = true; });
}

rt::Task<Result<Stored>> abort_migration(rt::Cx& cx, Storage storage, bool dry_run) {
  return change_migration(cx, std::move(storage), dry_run, [](Record& record) {
    record.phase = Phase::running;
    record.migration = 0;
  });
}

}  // namespace aspen::daemon
