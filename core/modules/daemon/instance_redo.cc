// Runs an Instance's quarantined work again.
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

// After a crash, the replay must reach the retry, and must not run the first attempt again.
rt::Task<Result<>> Instance::prepare_volatile_redo(rt::Cx& cx, const Quarantined& row) {
  ASPEN_CO_TRY(const bool is_early, co_await will_read(cx, row.input));
  if (is_early) co_return fail(kFenced, "it has restarted, and has yet to reach that record of its log");
  const uint64_t needed = std::max(last_unlogged_, std::min(row.suspect.position, processed()));
  if (needed <= from_.record.checkpoint.position) co_return Result<>();
  if (!reserve()) co_return fail(kFenced, "it is migrating, saving or subscribing");
  // A daemon whose snapshots fail keeps nothing through a crash, and has reported that.
  std::ignore = co_await save(cx);
  unreserve();
  co_return cx.checkpoint();
}

rt::Task<Result<>> Instance::redo(rt::Cx& cx, Redo request) {
  if (!serving() || closing_ || !redoing_.insert(request.id).second)
    co_return fail(kFenced, "it is restarting, or is retrying that event already");
  const std::shared_ptr<void> running(nullptr, [&](void*) { redoing_.erase(request.id); });
  Storage storage = services_.storage(name_, life());
  ASPEN_CO_TRY(Quarantined row, co_await storage.find_quarantined(cx, request.id));
  if (!row.to) co_return co_await redo_input(cx, std::move(row));
  ASPEN_CO_CHECK(
      co_await within(cx, request.timeout, [&](rt::Cx& task) { return deliveries_.redo(task, row); }));
  const Result<> removed = co_await storage.discard(cx, request.id);
  co_return !removed && removed.error().code == Code::NOT_FOUND ? Result<>() : removed;
}

// The write that logs the input also takes it out of the quarantine.
rt::Task<Result<>> Instance::redo_input(rt::Cx& cx, Quarantined row) {
  ASPEN_CO_TRY(const bool able, co_await services_.can_keep_work(cx, name_));
  if (settings().is_volatile) ASPEN_CO_CHECK(co_await prepare_volatile_redo(cx, row));
  if (!serving() || closing_ || core_.inbox.full())
    co_return fail(kFenced, "it is restarting, or its mailbox is full");
  Input input{.channel = std::move(row.input.channel),
              .missed = row.input.missed,
              .data = std::move(row.input.data),
              .headers = std::move(row.input.headers),
              .retries = row.id};
  // An earlier release would skip a retried timer in its replay.
  if (const std::optional<Source>& source = row.input.source; source && able) {
    input.kind = row.input.kind;
    input.source = Source{.daemon = source->daemon, .cause = source->cause};
  }
  // The next retries of a volatile daemon then need no checkpoint.
  log_until_ = std::max(log_until_, cx.after(kProbationTime));
  core_.inbox.offer_own(std::move(input));
  commit_inputs();
  co_return co_await wait_durable(cx);
}

}  // namespace aspen::daemon
