// Copies an Instance's failed work to its quarantine, and runs it again from there.
//
// Invariants: an input is copied after its outcome is stored, and before a checkpoint includes it. So a
// replay finds any that is missing, and the Tally skips the others. A volatile daemon has no outcomes, and
// its quarantine can be ahead of its state. So it skips the inputs that are in its quarantine.
#include "core/base/conflict.h"
#include "core/base/crc32c.h"
#include "core/base/defaults_gen.h"
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

rt::Task<Result<bool>> Instance::keeps_work(rt::Cx& cx) {
  for (;;) {
    const Result<> able = co_await services_.check_keeps_work(cx, name_);
    if (able || able.error().code == Code::UNSUPPORTED) co_return able.has_value();
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
  }
}

bool Instance::drops_failures() const {
  return std::string_view(services_.node.defaults.value(defaults::kFailedEvents)) == "drop";
}

rt::Task<Result<>> Instance::keep(rt::Cx& cx, std::vector<Quarantined> rows) {
  const char* what = rows.back().to ? "outputs" : "events";
  const std::string reason = printable_message(rows.back().reason);
  if (drops_failures()) {
    if (rows.back().to)
      report_loss("{} dropped {} of its outputs. The last: {}", label(name_), rows.size(), reason);
    co_return Result<>();
  }
  ASPEN_CO_TRY(const bool able, co_await keeps_work(cx));
  if (!able) {
    report_loss("{} dropped {} of its {}; upgrade all members to keep them. The last: {}", label(name_),
                rows.size(), what, reason);
    co_return Result<>();
  }
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !keeping_; }));
  keeping_ = true;
  const TimeNs began = cx.now();
  const Result<uint64_t> total = co_await storage_.keep(cx, owner_, rows);
  // The target of a migration has to write the record too.
  if (migrating_) std::ignore = co_await cx.sleep(4 * (cx.now() - began));
  keeping_ = false;
  changed_.notify_all();
  ASPEN_CO_CHECK(total);
  active_at_ = cx.now();
  if (*total <= from_.record.quarantined) co_return Result<>();
  const uint64_t added = *total - std::exchange(from_.record.quarantined, *total);
  services_.totals.quarantined += added;
  report_loss("{} set {} of its {} aside; see `aspen daemon quarantine`. The last: {}", label(name_), added,
              what, reason);
  warn_of_conflict(services_.node.defaults, defaults::kFailedEvents,
                   "failed events and outputs of daemons count against the quota until they are discarded");
  co_return Result<>();
}

bool Instance::has_failed(uint64_t through) const {
  return !core_.failed().empty() && core_.failed().front().suspect.position <= through;
}

rt::Task<Result<>> Instance::keep_failed(rt::Cx& cx) {
  core_.drop_failed(from_.record.checkpoint.position);
  while (has_failed(core_.history.stored_position())) {
    std::vector<Quarantined> rows;
    for (size_t bytes = 0; const Quarantined& row : core_.failed()) {
      if (row.suspect.position > core_.history.stored_position() || rows.size() == kQuarantineEventsMax ||
          bytes >= kBatchBytes)
        break;
      bytes += rows.emplace_back(row).input.cost();
    }
    const uint64_t last = rows.back().suspect.position;
    if (co_await keep(cx, std::move(rows))) {
      core_.drop_failed(last);
      advance();
    } else {
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
    }
  }
  keeping_failed_ = false;
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Instance::load_kept(rt::Cx& cx) {
  if (kept_ || !settings().is_volatile) co_return Result<>();
  decltype(kept_)::value_type found;
  const auto note = [&](const Quarantined& row) {
    const Input& input = row.input;
    if (is_unread(input))
      found.emplace(input.origin.subscription, input.sequence, static_cast<WallNs>(input.floor));
    if (row.suspect.position > core_.inbox.accepted()) found.emplace(0, row.suspect.position, row.time);
  };
  if (from_.record.quarantined > 0 && !ASPEN_MUTANT("daemon-rereads-kept-records"))
    ASPEN_CO_CHECK(co_await storage_.scan_quarantine(cx, note));
  if (!kept_) kept_ = std::move(found);
  co_return Result<>();
}

void Instance::skip_if_kept(Input& input, uint64_t position, WallNs time) {
  if (!kept_ || input.quarantined) return;
  input.quarantined = kept_->erase({0, position, time}) > 0 ||
                      (input.origin.is_log() && kept_->erase({input.origin.subscription, input.sequence,
                                                              static_cast<WallNs>(input.floor)}) > 0);
  if (input.quarantined)
    input.data = fmt::format("the event failed, and is in the quarantine of {}", label(name_));
}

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
  ASPEN_CO_CHECK(co_await within(cx, request.timeout, [&](rt::Cx& task) { return redo_output(task, row); }));
  const Result<> removed = co_await storage.discard(cx, request.id);
  co_return !removed && removed.error().code == Code::NOT_FOUND ? Result<>() : removed;
}

// The write that logs the input also takes it out of the quarantine.
rt::Task<Result<>> Instance::redo_input(rt::Cx& cx, Quarantined row) {
  ASPEN_CO_TRY(const bool able, co_await keeps_work(cx));
  if (settings().is_volatile) ASPEN_CO_CHECK(co_await prepare_volatile_redo(cx, row));
  if (!serving() || closing_ || core_.inbox.full())
    co_return fail(kFenced, "it is restarting, or its mailbox is full");
  Input input{.channel = std::move(row.input.channel),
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

// Later outputs may have passed it, so it is the only one of a life of its own. No revision is that high.
rt::Task<Result<>> Instance::redo_output(rt::Cx& cx, Quarantined row) {
  const Destination& to = *row.to;
  if (to.is_channel) ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
  if (is_revoked())
    co_return fail(Code::PERMISSION_DENIED, "the author of {} was revoked; resume it first", label(name_));
  ASPEN_CO_CHECK(authorize_output(to));
  const uint64_t own_life =
      (uint64_t{1} << 63U) | ((uint64_t{crc32c(std::to_string(life()))} << 32U) + row.id);
  const Input& input = row.input;
  const Bytes cause = input.source ? input.source->cause : "";
  if (to.is_channel) {
    auto publish =
        services_.channels.publish_stamped(to.name, input.data, {name_, own_life, 1, cause}, input.headers);
    ASPEN_CO_CHECK(co_await publish(cx));
    co_return co_await services_.channels.flush()(cx);
  }
  auto send = services_.senders.submit(
      to.name, input.data, false, {.source = Source{name_, own_life, 1, 0, cause}, .headers = input.headers});
  ASPEN_CO_CHECK(co_await send(cx));
  co_return Result<>();
}

}  // namespace aspen::daemon
