// Reads the log into an Instance: after a restart, as the target of a migration, or as a follower.
#include "core/daemon/instance.h"

namespace aspen::daemon {

// Replays at least to `position`, or to the end of the log.
rt::Task<Result<>> Instance::replay(rt::Cx& cx, uint64_t position) {
  while (inbox_.accepted() < position) {
    ASPEN_CO_TRY(std::vector<Batch> batches, co_await storage_.read_log(cx, inbox_.accepted() + 1));
    if (batches.empty()) break;
    for (Batch& batch : batches) {
      // A volatile daemon logs only at times. What follows a gap cannot be used.
      if (batch.first > inbox_.accepted() + 1 && settings().is_volatile && how_ == Start::restart)
        co_return co_await storage_.erase_log(cx, owner_, inbox_.accepted() + 1);
      ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(batch)));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Instance::replay_batch(rt::Cx& cx, Batch batch) {
  ASPEN_CO_CHECK(co_await until(cx, [this] {
    return inbox_.backlog() < kBacklogEventsMax && inbox_.backlog_bytes() < kBacklogBytesMax;
  }));
  ASPEN_CO_CHECK(inbox_.replay(batch));
  if (loaded_) feed_.replayed(batch);
  dispatch(std::move(batch), true);
  co_return Result<>();
}

void Instance::open_gate(uint64_t position) {
  gate_ = position;
  advance();
}

rt::Task<Result<>> Instance::stand_by(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await open_subscriptions(cx));
  for (uint64_t contended = 0;;) {
    const uint64_t goal = step_.position;
    ASPEN_CO_CHECK(co_await replay(cx, goal));
    const TimeNs recheck_at = cx.after(kRetryDelayMax);
    while (step_.phase != Phase::cutover && step_.position <= goal && cx.now() < recheck_at)
      ASPEN_CO_CHECK(co_await wait_until(cx, changed_, recheck_at));
    if (step_.phase != Phase::cutover && step_.position > goal) continue;

    ASPEN_CO_TRY(Stored current, co_await storage_.read(cx));
    if (current.record.migration != migration_ || current.owner != from_.owner || !can_continue(current))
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

// Whether the log still leads from this instance's state to the daemon's.
bool Instance::can_continue(const Stored& current) const {
  return current.life == from_.life && current.record.quarantined == from_.record.quarantined &&
         current.record.checkpoint.position <= inbox_.accepted();
}

void Instance::promote(Stored current) {
  if (!following()) return;
  promotion_ = std::make_unique<Stored>(std::move(current));
  changed_.notify_all();
}

rt::Task<Result<>> Instance::await_promotion(rt::Cx& cx) {
  gate_ = processed();
  const auto promoted = [this](rt::Cx& task) { return until(task, [this] { return !following(); }); };
  const auto keep_up = [this](rt::Cx& task) {
    return first_of(task, std::bind_front(&Instance::tail_log, this),
                    std::bind_front(&Instance::confirm_inputs, this));
  };
  // A volatile daemon has no log to follow.
  auto waiting = settings().is_volatile ? promoted(cx) : first_of(cx, promoted, keep_up);
  if (const Result<> waited = co_await std::move(waiting); !waited)
    co_return fail(kFenced, "{}", waited.error().message);
  if (!can_continue(*promotion_) || promotion_->record.recoveries > 0 || settings().is_volatile)
    co_return fail(kFenced, "its warm copy is out of date");
  owner_.epoch = promotion_->record.epoch + 1;
  inbox_.set_epoch(owner_.epoch);
  co_return Result<>();
}

// A watch also delivers the batches that a checkpoint has deleted since.
rt::Task<Result<>> Instance::tail_log(rt::Cx& cx) {
  ASPEN_CO_TRY(const auto watch, co_await storage_.watch_log(cx, from_.read_revision + 1));
  for (;;) {
    ASPEN_CO_TRY(std::vector<Batch> batches,
                 co_await storage_.read_log(cx, inbox_.accepted() + 1, from_.read_revision));
    if (batches.empty()) break;
    for (Batch& batch : batches) ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(batch)));
  }
  for (;;) {
    ASPEN_CO_TRY(const kv::ChangeSet changes, co_await watch->next(cx));
    ASPEN_CO_TRY(std::optional<Batch> batch, storage_.appended(changes));
    if (batch) ASPEN_CO_CHECK(co_await replay_batch(cx, std::move(*batch)));
  }
}

// A follower processes only what the owner has survived, so that one input cannot kill all their hosts.
rt::Task<Result<>> Instance::confirm_inputs(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await until(cx, [this] { return inbox_.accepted() > gate_; }));
    ASPEN_CO_CHECK(co_await cx.sleep(kFollowPeriod));
    ASPEN_CO_TRY(const Stored current, co_await storage_.read(cx));
    if (current.life != from_.life || current.record.quarantined != from_.record.quarantined)
      co_return fail(kFenced, "its warm copy is out of date");
    from_.record.exit_position = current.record.exit_position;
    outputs_.skip_through(current.record.delivered);
    if (!current.hosted() || current.record.phase == Phase::recovering) continue;
    ASPEN_CO_TRY(const Answer answer,
                 co_await services_.links.ask(cx, current.record.host, name_, Inspect{current.record.epoch}));
    if (const auto* owner = std::get_if<Statistics>(&answer)) open_gate(std::max(gate_, owner->position));
  }
}

}  // namespace aspen::daemon
