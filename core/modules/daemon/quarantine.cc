#include "core/modules/daemon/quarantine.h"

#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

bool Quarantine::drops_failures() const {
  return std::string_view(services_.node.defaults.value(defaults::kFailedEvents)) == "drop";
}

rt::Task<Result<>> Quarantine::keep(rt::Cx& cx, std::vector<Quarantined> rows) {
  const char* what = rows.back().to ? "outputs" : "events";
  const std::string reason = printable_message(rows.back().reason);
  if (drops_failures()) {
    if (rows.back().to)
      report_loss("{} dropped {} of its outputs. The last: {}", label(name_), rows.size(), reason);
    co_return Result<>();
  }
  ASPEN_CO_TRY(const bool able, co_await services_.can_keep_work(cx, name_));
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
  if (instance_.migrating()) std::ignore = co_await cx.sleep(4 * (cx.now() - began));
  keeping_ = false;
  changed_.notify_all();
  ASPEN_CO_CHECK(total);
  note_activity();
  if (*total <= from_.record.quarantined) co_return Result<>();
  const uint64_t added = *total - std::exchange(from_.record.quarantined, *total);
  services_.totals.quarantined += added;
  report_loss("{} set {} of its {} aside; see `aspen daemon quarantine`. The last: {}", label(name_), added,
              what, reason);
  warn_of_conflict(services_.node.defaults, defaults::kFailedEvents,
                   "failed events and outputs of daemons count against the quota until they are discarded");
  co_return Result<>();
}

rt::Task<Result<Error>> Quarantine::take_from_log(rt::Cx& cx, Suspect suspect, std::string reason) {
  const std::string error = fmt::format("{} crashed on event {}, which is now in its quarantine: {}",
                                        label(name_), suspect.position, reason);
  ASPEN_CO_TRY(const bool tallies, co_await services_.can_keep_work(cx, name_));
  ASPEN_CO_TRY(const bool moved,
               co_await storage_.quarantine(cx, owner_, {.suspect = suspect, .reason = reason}, error,
                                            tallies, drops_failures()));
  if (moved) {
    ++from_.record.quarantined;
    ++services_.totals.quarantined;
    report_loss("{} quarantined event {} after attempt {}: {:?}", label(name_), suspect.position,
                suspect.attempts, reason);
  }
  co_return Result<Error>(std::in_place, code::REMOTE_ERROR, error);
}

void Quarantine::consider() {
  if (has_failed(core_.history.stored_position()) && !std::exchange(keeping_failed_, true))
    launch("daemon quarantine", [this](rt::Cx& cx) { return keep_failed(cx); });
}

bool Quarantine::has_failed(uint64_t through) const {
  return !core_.failed().empty() && core_.failed().front().suspect.position <= through;
}

rt::Task<Result<>> Quarantine::keep_failed(rt::Cx& cx) {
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

rt::Task<Result<>> Quarantine::load_kept(rt::Cx& cx) {
  if (kept_ || !from_.record.settings.is_volatile) co_return Result<>();
  decltype(kept_)::value_type found;
  const auto note = [&](const Quarantined& row) {
    const Input& input = row.input;
    if (instance_.is_unread(input))
      found.emplace(input.origin.subscription, input.sequence, static_cast<WallNs>(input.floor));
    if (row.suspect.position > core_.inbox.accepted()) found.emplace(0, row.suspect.position, row.time);
  };
  if (from_.record.quarantined > 0 && !ASPEN_MUTANT("daemon-rereads-kept-records"))
    ASPEN_CO_CHECK(co_await storage_.scan_quarantine(cx, note));
  if (!kept_) kept_ = std::move(found);
  co_return Result<>();
}

void Quarantine::skip_if_kept(Input& input, uint64_t position, WallNs time) {
  if (!kept_ || input.quarantined) return;
  input.quarantined = kept_->erase({0, position, time}) > 0 ||
                      (input.origin.is_log() && kept_->erase({input.origin.subscription, input.sequence,
                                                              static_cast<WallNs>(input.floor)}) > 0);
  if (input.quarantined)
    input.data = fmt::format("the event failed, and is in the quarantine of {}", label(name_));
}

}  // namespace aspen::daemon
