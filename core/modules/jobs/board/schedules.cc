// Schedules. The entry that submits a tick's job also sets the next tick, so no failover can repeat one.
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

// An interval keeps the phase of `tick`. Requires: tick <= time.
WallNs tick_after(const SetSchedule& plan, WallNs tick, WallNs time) {
  return plan.every != 0 ? tick + next_multiple(time - tick, plan.every) : plan.cron.next_after(time);
}

}  // namespace

Result<> Board::set_tick(ScheduleRow& schedule, WallNs time) {
  const auto timer = [&] {
    return sortable(static_cast<uint64_t>(schedule.next)) + sortable(0) + schedule.plan.name;
  };
  if (schedule.next != 0) ASPEN_CHECK(remove(state_.timers, Table::timer, timer()));
  schedule.next = time;
  return time == 0 ? Result<>() : push(state_.timers, Table::timer, timer());
}

Result<Outcome> Board::run(const SetSchedule& plan) {
  ASPEN_CHECK(module::check_name("schedule name", plan.name));
  if (plan.every != 0 && plan.every < kIntervalMin)
    return Outcome{Error(Code::INVALID_ARGUMENT, "a schedule's interval is at least 100 ms")};
  const Bytes row = schedule_key(kind_, plan.name);
  ASPEN_TRY(const auto known, read<ScheduleRow>(row));
  if (!known && state_.schedules >= kSchedulesMax) {
    return Outcome{Error(Code::LIMIT_EXCEEDED,
                         fmt::format("job kind {} has {} schedules; remove some", kind_, kSchedulesMax))};
  }
  if (!known) ++state_.schedules;
  ScheduleRow schedule = known.value_or(ScheduleRow{});
  // Every process of a program may set its schedules when it starts, without moving or losing a tick.
  const bool same = known && plan.every == known->plan.every && plan.cron_text == known->plan.cron_text &&
                    plan.zone_name == known->plan.zone_name;
  schedule.plan = plan;
  const bool stopped = author_ && schedule.next == 0;
  ASPEN_CHECK(record_author(row));
  if (keeps_work()) ASPEN_CHECK(object_.erase(key(Table::serial, plan.name)));
  if (knows_descendants()) ASPEN_CHECK(object_.erase(key(Table::schedule_rights, plan.name)));
  if (!same || stopped || (plan.every == 0 && schedule.next > object_.now()))
    ASPEN_CHECK(set_tick(schedule, tick_after(plan, object_.now(), object_.now())));
  ASPEN_CHECK(object_.put(row, codec::encode(schedule)));
  return Outcome();
}

Result<Outcome> Board::run(const SetSerialSchedule& serial) {
  ASPEN_TRY(Outcome outcome, run(serial.plan));
  if (!outcome.refusal) ASPEN_CHECK(object_.put(key(Table::serial, serial.plan.name), {}));
  return outcome;
}

Result<Outcome> Board::run(const SetScheduleWithRights& confined) {
  ASPEN_TRY(Outcome outcome, confined.is_serial ? run(SetSerialSchedule{confined.plan}) : run(confined.plan));
  const RightsRow row{confined.rights, author_.value_or(module::Author())};
  if (!outcome.refusal)
    ASPEN_CHECK(object_.put(key(Table::schedule_rights, confined.plan.name), codec::encode(row)));
  return outcome;
}

Result<Outcome> Board::run(const RemoveSchedule& remove) {
  const Bytes row = schedule_key(kind_, remove.name);
  ASPEN_TRY(auto schedule, read<ScheduleRow>(row));
  if (!schedule)
    return Outcome{Error(Code::NOT_FOUND, fmt::format("job kind {} has no schedule {}", kind_, remove.name))};
  --state_.schedules;
  ASPEN_CHECK(set_tick(*schedule, 0));
  ASPEN_CHECK(object_.erase(row));
  ASPEN_CHECK(erase_author(row));
  if (keeps_work()) ASPEN_CHECK(object_.erase(key(Table::serial, remove.name)));
  if (knows_descendants()) ASPEN_CHECK(object_.erase(key(Table::schedule_rights, remove.name)));
  return Outcome();
}

Result<bool> Board::would_overlap(const ScheduleRow& schedule) {
  ASPEN_TRY(const std::optional<Bytes> serial, object_.get(key(Table::serial, schedule.plan.name)));
  if (!serial || ASPEN_MUTANT("job-serial-ticks-overlap")) return false;
  ASPEN_TRY(const std::optional<JobRow> last, find(schedule.last_job));
  return last && !last->ended();
}

Result<> Board::fire_schedule(const std::string& name) {
  const Bytes row = schedule_key(kind_, name);
  ASPEN_TRY(auto schedule, read<ScheduleRow>(row));
  if (!schedule) return fail(Code::CORRUPT, "schedule {} of job kind {} is missing", name, kind_);
  const SetSchedule& plan = schedule->plan;
  const WallNs now = object_.now(), tick = schedule->next, following = tick_after(plan, tick, tick);
  const bool overtaken = following != 0 && following <= now;
  bytes_ += plan.payload.data.size();
  ASPEN_TRY(const bool revoked, has_revoked_author(row));
  if (revoked && !ASPEN_MUTANT("revocation-spares-schedules")) {
    ASPEN_CHECK(set_tick(*schedule, 0));
    return object_.put(row, codec::encode(*schedule));
  }
  ASPEN_TRY(const bool overlaps, would_overlap(*schedule));
  if (object_.over_quota()) {
    ++schedule->refused;
  } else if (!overlaps && (plan.missed != Missed::skip || (!overtaken && now - tick <= kTickLateness))) {
    Submit submit{{plan.payload.data}, plan.payload.json, plan.policy};
    ASPEN_TRY(std::optional<RightsRow> rights, read<RightsRow>(key(Table::schedule_rights, name)));
    if (rights && !ASPEN_MUTANT("job-schedule-drops-rights")) {
      bytes_ += rights->rights.bytes();
      submit.rights.emplace(std::move(rights->rights));
      submit.submitter.emplace(std::move(rights->submitter));
    }
    if (overtaken && ASPEN_MUTANT("job-repeats-missed-tick")) ASPEN_CHECK(add_jobs(submit, tick));
    ASPEN_TRY(const Outcome outcome, add_jobs(submit, tick));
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

}  // namespace aspen::coord::board
