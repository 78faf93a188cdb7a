// Reads the log into an Instance: after a restart, as the target of a migration, or as a follower.
#include "core/kv/limits.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/model_events.h"

namespace aspen::daemon {

// Replays at least to `position`, or to the end of the log.
rt::Task<Result<>> Instance::replay(rt::Cx& cx, uint64_t position) {
  while (core_.inbox.accepted() < position) {
    rt::Window::Permit permit;
    if (how_ == Start::restart) {
      ASPEN_CO_TRY(permit, co_await services_.restoring.enter(cx, limits::kRangeBytesMax));
    }
    ASPEN_CO_TRY(std::vector<Batch> batches, co_await storage_.read_log(cx, core_.inbox.accepted() + 1));
    permit.reset();
    if (batches.empty()) break;
    // No host has processed these inputs, so they become this version's.
    if (owns() && notes().paused) {
      ASPEN_CO_CHECK(co_await update(cx, [this](Record& record) {
        record.notes.paused = false;
        record.notes.version = version();
      }));
    }
    core_.survived(batches.back().processed);
    if (owns())
      ASPEN_CO_CHECK(co_await read_outcomes(cx, batches.back().first + batches.back().inputs.size() - 1));
    for (Batch& batch : batches) {
      if (core_.inbox.accepted() >= position) break;
      // A volatile daemon logs only at times. What follows a gap cannot be used.
      if (batch.first > core_.inbox.accepted() + 1 && settings().is_volatile && how_ == Start::restart)
        co_return co_await storage_.erase_log(cx, owner_, core_.inbox.accepted() + 1);
      ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(batch)));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Instance::replay_batch(rt::Cx& cx, Batch batch) {
  ASPEN_CO_CHECK(co_await until(cx, [this] {
    return core_.inbox.backlog() < kBacklogEventsMax && core_.inbox.backlog_bytes() < kBacklogBytesMax;
  }));
  if (how_ == Start::restart && settings().is_volatile) {
    ASPEN_CO_CHECK(co_await quarantine_.load_kept(cx));
    for (size_t i = 0; i < batch.inputs.size(); ++i)
      quarantine_.skip_if_kept(batch.inputs[i], batch.first + i, batch.time);
  }
  ASPEN_CO_CHECK(core_.inbox.replay(batch));
  ASPEN_INSTANCE_EVENT("replay {} {}", batch.first, core_.inbox.accepted());
  if (loaded_) feed_.replayed(batch);
  core_.dispatch(std::move(batch), true, now());
  advance();
  co_return Result<>();
}

// Reads those that are stored, at least up to `position`.
rt::Task<Result<>> Instance::read_outcomes(rt::Cx& cx, uint64_t position) {
  while (!settings().is_volatile) {
    const uint64_t known = std::max(core_.history.known(), processed());
    if (known >= position) break;
    ASPEN_CO_TRY(std::vector<Outcomes> rows, co_await storage_.read_outcomes(cx, known + 1));
    if (rows.empty()) break;
    for (Outcomes& row : rows) core_.history.expect(std::move(row), processed());
  }
  co_return Result<>();
}

rt::Task<Result<>> Instance::open_gate(rt::Cx& cx, uint64_t position) {
  ASPEN_CO_CHECK(
      co_await read_outcomes(cx, position == Processor::kOpen ? core_.inbox.accepted() : position));
  core_.set_gate(position);
  advance();
  co_return Result<>();
}

// Ends a replay. If the snapshot fails, a later one fixes the log's meaning.
rt::Task<Result<>> Instance::settle(rt::Cx& cx) {
  ASPEN_CO_CHECK(
      co_await until(cx, [this] { return core_.inbox.backlog() == 0 && core_.gate() == Processor::kOpen; }));
  shared_turn_.reset();
  // The next host may not be compatible with the same versions, and an `accept` counts once.
  const bool is_converted = reads_.events && *reads_.events != version() &&
                            std::ranges::count(queue_->options().compatible, *reads_.events) > 0 &&
                            !ASPEN_MUTANT("daemon-log-mixes-versions");
  if (core_.settle() || is_converted || notes().accepted) {
    if (notes().unchecked && how_ != Start::standby)
      log(LogLevel::info, "{} has replayed a log of an earlier release, which cannot be checked",
          label(name_));
    std::ignore = co_await save(cx);
  } else {
    from_.record.notes.unchecked = from_.record.notes.accepted = false;
  }
  co_return cx.checkpoint();
}

// It stays behind its source, so that only the source runs an event for the first time.
rt::Task<Result<>> Instance::stand_by(rt::Cx& cx) {
  core_.stand_by();
  ASPEN_CO_CHECK(co_await open_subscriptions(cx));
  for (uint64_t contended = 0;;) {
    const uint64_t goal = step_.phase == Phase::restore ? 0 : step_.position;
    if (goal > core_.gate()) ASPEN_CO_CHECK(co_await open_gate(cx, goal));
    ASPEN_CO_CHECK(co_await replay(cx, goal));
    const TimeNs recheck_at = cx.after(kRetryDelayMax);
    const auto behind = [&] { return step_.phase == Phase::replay && step_.position > goal; };
    while (step_.phase != Phase::cutover && !behind() && cx.now() < recheck_at)
      ASPEN_CO_CHECK(co_await wait_until(cx, changed_, recheck_at));
    if (behind()) continue;

    ASPEN_CO_TRY(Stored current, co_await storage_.read(cx));
    const bool continues = co_await can_continue(cx, current);
    if (current.record.migration != migration_ || current.owner != from_.owner || !continues)
      co_return fail(kFenced, "the migration was abandoned");
    if (step_.phase != Phase::cutover && !current.record.forced) continue;
    // Another write to the record can come between the read and the cutover.
    const bool repeated = std::exchange(contended, current.revision) == current.revision;
    const Result<> acquired = co_await acquire(cx, std::move(current), Phase::complete);
    if (acquired || acquired.error().code != kFenced || repeated) co_return acquired;
  }
}

rt::Task<Result<Moved>> Instance::follow(rt::Cx& cx, Step step) {
  step_ = step;
  changed_.notify_all();
  ASPEN_CO_CHECK(co_await until(cx, [&] {
    if (step.phase == Phase::restore) return loaded_;
    return step.phase == Phase::replay ? processed() >= step.position : stage_ == Stage::running;
  }));
  co_return Moved{owner_.epoch, pause_};
}

// Whether no input was taken out of the log since this copy began.
rt::Task<bool> Instance::has_same_log(rt::Cx& cx, const Stored& current) {
  if (current.life != from_.life) co_return false;
  if (current.record.quarantined == from_.record.quarantined) co_return true;
  const Result<Tally> tally = co_await storage_.read_tally(cx, current);
  if (!tally || tally->removed > from_.record.quarantined) co_return false;
  from_.record.quarantined = current.record.quarantined;
  co_return true;
}

// Whether the log still leads from this instance's state to the daemon's.
rt::Task<bool> Instance::can_continue(rt::Cx& cx, const Stored& current) {
  if (current.record.checkpoint.position > core_.inbox.accepted()) co_return false;
  co_return co_await has_same_log(cx, current);
}

void Instance::promote(Stored current) {
  if (!following()) return;
  promotion_ = std::make_unique<Stored>(std::move(current));
  changed_.notify_all();
}

rt::Task<Result<>> Instance::await_promotion(rt::Cx& cx) {
  core_.stand_by();
  const auto promoted = [this](rt::Cx& task) { return until(task, [this] { return !following(); }); };
  const auto keep_up = [this](rt::Cx& task) {
    return first_of(task, std::bind_front(&Instance::tail_log, this),
                    std::bind_front(&Instance::confirm_inputs, this));
  };
  // A volatile daemon has no log to follow.
  auto waiting = settings().is_volatile ? promoted(cx) : first_of(cx, promoted, keep_up);
  if (const Result<> waited = co_await std::move(waiting); !waited)
    co_return fail(kFenced, "{}", waited.error().message);
  const bool continues = co_await can_continue(cx, *promotion_);
  if (!continues || promotion_->record.recoveries > 0 || settings().is_volatile ||
      promotion_->record.notes.version != version())
    co_return fail(kFenced, "its warm copy is out of date");
  owner_.epoch = promotion_->record.epoch + 1;
  core_.inbox.set_epoch(owner_.epoch);
  co_return Result<>();
}

// A watch also delivers the batches that a checkpoint has deleted since.
rt::Task<Result<>> Instance::tail_log(rt::Cx& cx) {
  ASPEN_CO_TRY(const auto watch, co_await storage_.watch_log(cx, from_.read_revision + 1));
  for (;;) {
    ASPEN_CO_TRY(std::vector<Batch> batches,
                 co_await storage_.read_log(cx, core_.inbox.accepted() + 1, from_.read_revision));
    if (batches.empty()) break;
    for (Batch& batch : batches) ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(batch)));
  }
  for (;;) {
    ASPEN_CO_TRY(const kv::ChangeSet changes, co_await watch->next(cx));
    ASPEN_CO_TRY(std::optional<Batch> batch, co_await storage_.appended(cx, changes));
    if (batch) ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(*batch)));
  }
}

// A follower processes only what the owner has survived, so that one input cannot kill all their hosts.
rt::Task<Result<>> Instance::confirm_inputs(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await until(cx, [this] { return core_.inbox.accepted() > core_.gate(); }));
    ASPEN_CO_CHECK(co_await cx.sleep(kFollowPeriod));
    ASPEN_CO_TRY(const Stored current, co_await storage_.read(cx));
    if (!co_await has_same_log(cx, current)) co_return fail(kFenced, "its warm copy is out of date");
    from_.record.exit_position = current.record.exit_position;
    core_.drop_failed(current.record.checkpoint.position);
    core_.outputs.skip_through(current.record.delivered);
    if (!current.hosted() || current.record.phase == Phase::recovering) continue;
    ASPEN_CO_TRY(const Answer answer,
                 co_await services_.links.ask(cx, current.record.host, name_, Inspect{current.record.epoch}));
    const auto* owner = std::get_if<Statistics>(&answer);
    if (owner == nullptr) continue;
    if (current.record.notes.version != version()) co_return fail(kFenced, "another version runs it");
    ASPEN_CO_CHECK(co_await read_outcomes(cx, owner->position));
    // The outcomes that a checkpoint includes are gone.
    const uint64_t stored = std::max(core_.history.known(), current.record.checkpoint.position);
    const uint64_t goal =
        current.record.notes.unchecked ? owner->position : std::min(owner->position, stored);
    core_.set_gate(std::max(core_.gate(), goal));
    advance();
  }
}

}  // namespace aspen::daemon
