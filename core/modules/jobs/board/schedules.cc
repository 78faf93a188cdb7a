#include "core/modules/jobs/board/schedules.h"

#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kSchedulesPerScan = 500;

// An interval keeps the phase of `tick`. Requires: tick <= time.
WallNs tick_after(const SetSchedule& plan, WallNs tick, WallNs time) {
  return plan.every != 0 ? tick + next_multiple(time - tick, plan.every) : plan.cron.next_after(time);
}

}  // namespace

Result<> Schedules::set_tick(ScheduleRow& schedule, WallNs time) {
  const auto timer = [&] {
    return sortable(static_cast<uint64_t>(schedule.next)) + sortable(0) + schedule.plan.name;
  };
  if (schedule.next != 0) ASPEN_CHECK(tables_.remove(state_.timers, Table::timer, timer()));
  schedule.next = time;
  return time == 0 ? Result<>() : tables_.push(state_.timers, Table::timer, timer());
}

Result<Outcome> Schedules::run(const SetSchedule& plan) {
  ASPEN_CHECK(module::check_name("schedule name", plan.name));
  if (plan.every != 0 && plan.every < kIntervalMin)
    return Outcome{Error(Code::INVALID_ARGUMENT, "a schedule's interval is at least 100 ms")};
  const Bytes row = schedule_key(tables_.kind, plan.name);
  ASPEN_TRY(const auto known, tables_.read<ScheduleRow>(row));
  if (!known && state_.schedules >= kSchedulesMax) {
    return Outcome{Error(Code::LIMIT_EXCEEDED, fmt::format("job kind {} has {} schedules; remove some",
                                                           tables_.kind, kSchedulesMax))};
  }
  if (!known) ++state_.schedules;
  ScheduleRow schedule = known.value_or(ScheduleRow{});
  // Every process of a program may set its schedules when it starts, without moving or losing a tick.
  const bool same = known && plan.every == known->plan.every && plan.cron_text == known->plan.cron_text &&
                    plan.zone_name == known->plan.zone_name;
  schedule.plan = plan;
  const bool stopped = board_.authors.current() && schedule.next == 0;
  ASPEN_CHECK(board_.authors.record_author(row));
  if (tables_.keeps_work()) ASPEN_CHECK(object_.erase(tables_.key(Table::serial, plan.name)));
  if (tables_.knows_descendants()) ASPEN_CHECK(object_.erase(tables_.key(Table::schedule_rights, plan.name)));
  if (!same || stopped || (plan.every == 0 && schedule.next > object_.now()))
    ASPEN_CHECK(set_tick(schedule, tick_after(plan, object_.now(), object_.now())));
  ASPEN_CHECK(object_.put(row, codec::encode(schedule)));
  return Outcome();
}

Result<Outcome> Schedules::run(const SetSerialSchedule& serial) {
  ASPEN_TRY(Outcome outcome, run(serial.plan));
  if (!outcome.refusal) ASPEN_CHECK(object_.put(tables_.key(Table::serial, serial.plan.name), {}));
  return outcome;
}

Result<Outcome> Schedules::run(const SetScheduleWithRights& confined) {
  ASPEN_TRY(Outcome outcome, confined.is_serial ? run(SetSerialSchedule{confined.plan}) : run(confined.plan));
  const RightsRow row{confined.rights, board_.authors.current().value_or(module::Author())};
  if (!outcome.refusal)
    ASPEN_CHECK(object_.put(tables_.key(Table::schedule_rights, confined.plan.name), codec::encode(row)));
  return outcome;
}

Result<Outcome> Schedules::run(const RemoveSchedule& remove) {
  const Bytes row = schedule_key(tables_.kind, remove.name);
  ASPEN_TRY(auto schedule, tables_.read<ScheduleRow>(row));
  if (!schedule)
    return Outcome{
        Error(Code::NOT_FOUND, fmt::format("job kind {} has no schedule {}", tables_.kind, remove.name))};
  --state_.schedules;
  ASPEN_CHECK(set_tick(*schedule, 0));
  ASPEN_CHECK(object_.erase(row));
  ASPEN_CHECK(board_.authors.erase_author(row));
  if (tables_.keeps_work()) ASPEN_CHECK(object_.erase(tables_.key(Table::serial, remove.name)));
  if (tables_.knows_descendants())
    ASPEN_CHECK(object_.erase(tables_.key(Table::schedule_rights, remove.name)));
  return Outcome();
}

Result<bool> Schedules::would_overlap(const ScheduleRow& schedule) {
  ASPEN_TRY(const std::optional<Bytes> serial, object_.get(tables_.key(Table::serial, schedule.plan.name)));
  if (!serial || ASPEN_MUTANT("job-serial-ticks-overlap")) return false;
  ASPEN_TRY(const std::optional<JobRow> last, tables_.find(schedule.last_job));
  return last && !last->ended();
}

Result<> Schedules::fire_schedule(const std::string& name) {
  const Bytes row = schedule_key(tables_.kind, name);
  ASPEN_TRY(auto schedule, tables_.read<ScheduleRow>(row));
  if (!schedule) return fail(Code::CORRUPT, "schedule {} of job kind {} is missing", name, tables_.kind);
  const SetSchedule& plan = schedule->plan;
  const WallNs now = object_.now(), tick = schedule->next, following = tick_after(plan, tick, tick);
  const bool overtaken = following != 0 && following <= now;
  tables_.bytes += plan.payload.data.size();
  ASPEN_TRY(const bool revoked, board_.authors.has_revoked_author(row));
  if (revoked && !ASPEN_MUTANT("revocation-spares-schedules")) {
    ASPEN_CHECK(set_tick(*schedule, 0));
    return object_.put(row, codec::encode(*schedule));
  }
  ASPEN_TRY(const bool overlaps, would_overlap(*schedule));
  if (object_.over_quota()) {
    ++schedule->refused;
  } else if (!overlaps && (plan.missed != Missed::skip || (!overtaken && now - tick <= kTickLateness))) {
    Submit submit{{plan.payload.data}, plan.payload.json, plan.policy};
    ASPEN_TRY(std::optional<RightsRow> rights,
              tables_.read<RightsRow>(tables_.key(Table::schedule_rights, name)));
    if (rights && !ASPEN_MUTANT("job-schedule-drops-rights")) {
      tables_.bytes += rights->rights.bytes();
      submit.rights.emplace(std::move(rights->rights));
      submit.submitter.emplace(std::move(rights->submitter));
    }
    if (overtaken && ASPEN_MUTANT("job-repeats-missed-tick"))
      ASPEN_CHECK(board_.submissions.add_jobs(submit, tick));
    ASPEN_TRY(const Outcome outcome, board_.submissions.add_jobs(submit, tick));
    if (outcome.refusal) {
      ++schedule->refused;
    } else {
      schedule->last_job = outcome.first_id;
    }
  }
  const bool catches_up = overtaken && plan.missed == Missed::all && schedule->behind + 1 < kCatchUpTicksMax;
  schedule->behind = catches_up ? schedule->behind + 1 : 0;
  ASPEN_CHECK(set_tick(*schedule, catches_up ? following : tick_after(plan, tick, now)));
  return object_.put(row, codec::encode(*schedule));
}

Result<> Schedules::erase_schedules() {
  if (state_.schedules == 0) return {};
  const Bytes prefix = schedule_key(tables_.kind, {});
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kSchedulesPerScan));
  for (const kv::KeyRecord& row : rows) ASPEN_CHECK(run(RemoveSchedule{row.key.substr(prefix.size())}));
  return {};
}

}  // namespace aspen::coord::board
