// Moves an Instance's state between the program and the store.
#include "core/base/codes.h"
#include "core/daemon/instance.h"

namespace aspen::daemon {

rt::Task<Result<>> Instance::load(rt::Cx& cx) {
  outputs_.skip_through(from_.record.delivered);
  ASPEN_CO_CHECK(co_await initialize(cx, "the constructor", work(WorkKind::create)));
  const CheckpointId id = from_.record.checkpoint;
  if (id.bytes == 0) co_return Result<>();
  ASPEN_CO_TRY(Checkpoint checkpoint, co_await storage_.read_checkpoint(cx, id, from_.read_revision));
  inbox_.restore(checkpoint);
  if (!ASPEN_MUTANT("daemon-forgets-timers")) timers_.restore(checkpoint);
  outputs_.restore(checkpoint);

  Work item = work(WorkKind::restore);
  item.size = id.state_bytes;
  if (!queue_->streams_restore()) item.data.reserve(item.size);
  do {
    ASPEN_CO_TRY(const Bytes part, co_await read_state(cx));
    item.data += part;
  } while (!queue_->streams_restore() && restored_bytes_ < item.size);
  co_return co_await initialize(cx, "restore", std::move(item));
}

rt::Task<Result<Bytes>> Instance::read_state(rt::Cx& cx) {
  Result<Bytes> part =
      co_await storage_.read_state(cx, from_.record.checkpoint, from_.read_revision, restored_bytes_);
  // The program may swallow the error and go on with half a state.
  if (!part && !cx.cancelled()) end(part.error());
  if (part && !part->empty()) {
    restored_bytes_ += part->size();
    initialize_by_ = cx.after(kRestoreTimeMax);
  }
  co_return part;
}

Error Instance::raised(const char* function, const Error& error) const {
  return {code::REMOTE_ERROR, Applied::NO,
          fmt::format("{} of {} failed on node {}: {}", function, label(name_), owner_.host.short_string(),
                      error.message)};
}

rt::Task<Result<>> Instance::initialize(rt::Cx& cx, const char* function, Work item) {
  ASPEN_CO_CHECK(cx.checkpoint());
  initialized_.reset();
  initialize_by_ = cx.after(kRestoreTimeMax);
  queue_->submit(
      std::move(item),
      [this](Result<Bytes> result, const std::vector<Effect>&) {
        initialized_ = std::move(result);
        changed_.notify_all();
      },
      [self = shared_from_this()](rt::Cx& task, const Bytes&) { return self->read_state(task); });
  while (!initialized_ && cx.now() < initialize_by_)
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, initialize_by_));
  const Result<Bytes> outcome =
      std::exchange(initialized_, std::nullopt)
          .value_or(fail(Code::DEADLINE_EXCEEDED, "it took over {} s", kRestoreTimeMax / kSecond));
  co_return outcome ? cx.checkpoint() : std::unexpected(raised(function, outcome.error()));
}

void Instance::consider_checkpoint() {
  if (stage_ != Stage::running || !serving() || saving_ || reserved_ || unsaved_.since == kNever) return;
  const bool due = unsaved_.events >= kCheckpointEvents || unsaved_.bytes >= kCheckpointBytes ||
                   unsaved_.work_time >= kCheckpointWorkTime;
  DurationNs interval = settings().checkpoint_interval;
  if (interval == 0 && settings().is_volatile) interval = kVolatileCheckpointInterval;
  if (!due && interval == 0) return;
  const TimeNs at = std::max(rest_until_, due ? 0 : unsaved_.since + interval);
  if (at <= now()) return begin_checkpoint();
  if (due || !checkpoint_timer_.armed()) checkpoint_timer_.arm(at);
}

// The snapshot queues behind whole batches, so a checkpoint never splits a row of the log.
void Instance::begin_checkpoint() {
  checkpoint_timer_.disarm();
  saving_ = std::make_unique<Saving>(
      Saving{{owner_.epoch, ++checkpoints_, inbox_.durable()}, std::exchange(unsaved_, {})});
  queued_.push_back({});
  feed_program();
  launch("daemon checkpoint", [this](rt::Cx& cx) { return write_checkpoint(cx); });
}

void Instance::submit_snapshot() {
  const auto answered = [this](Result<Bytes> last, const std::vector<Effect>&) {
    if (leaving_) return;
    --in_program_;
    if (last) add_state(std::move(*last));
    if (!last && saving_->outcome) saving_->outcome = std::unexpected(raised("snapshot", last.error()));
    Checkpoint checkpoint = inbox_.save();
    ASPEN_ASSERT(checkpoint.position == saving_->id.position);
    timers_.save(checkpoint);
    outputs_.save(checkpoint);
    saving_->id.state_bytes = saving_->chunks.added();
    saving_->chunks.add(codec::encode(checkpoint));
    saving_->id.bytes = saving_->chunks.added();
    saving_->answered = true;
    unsaved_.work_time = 0;
    working_since_ = now();
    advance();
  };
  queue_->submit(work(WorkKind::snapshot), answered, [self = shared_from_this()](rt::Cx& cx, Bytes part) {
    return self->write_state(cx, std::move(part));
  });
}

void Instance::add_state(Bytes part) {
  if (saving_->chunks.added() + part.size() > kStateBytesMax)
    saving_->outcome = fail(Code::LIMIT_EXCEEDED, "the state of {} is over the limit of {} bytes",
                            label(name_), kStateBytesMax);
  if (saving_->outcome) saving_->chunks.add(std::move(part));
  changed_.notify_all();
}

rt::Task<Result<Bytes>> Instance::write_state(rt::Cx& cx, Bytes part) {
  add_state(std::move(part));
  if (!saving_->outcome) co_return std::unexpected(saving_->outcome.error());
  ASPEN_CO_CHECK(
      co_await until(cx, [this] { return !saving_ || saving_->chunks.buffered() < kSnapshotBufferBytes; }));
  co_return Bytes();
}

rt::Task<Result<>> Instance::write_checkpoint(rt::Cx& cx) {
  Saving& saving = *saving_;
  TimeNs began = kNever;
  for (;;) {
    ASPEN_CO_CHECK(
        co_await until(cx, [&] { return saving.answered || saving.chunks.buffered() >= kStateChunkBytes; }));
    began = std::min(began, cx.now());
    if (saving.answered && (!saving.outcome || saving.chunks.buffered() == 0)) break;
    const uint64_t offset = saving.chunks.taken();
    ASPEN_CO_CHECK(co_await storage_.write_chunk(cx, owner_, saving.id, offset, saving.chunks.take()));
    changed_.notify_all();
  }
  if (saving.outcome) {
    ASPEN_CO_CHECK(
        co_await storage_.update(cx, owner_, [&](Record& record) { record.checkpoint = saving.id; }));
    from_.record.checkpoint = saving.id;
    ++services_.totals.checkpoints;
  } else {
    if (snapshot_outcome_)
      log(LogLevel::warn, "{} has no new checkpoint until a snapshot succeeds: {:?}", label(name_),
          saving.outcome.error().message);
    unsaved_.events += saving.covered.events;
    unsaved_.bytes += saving.covered.bytes;
    unsaved_.since = std::min(unsaved_.since, saving.covered.since);
    ++services_.totals.snapshot_failures;
  }
  saving.covered = {};
  snapshot_outcome_ = saving.outcome;
  ASPEN_CO_CHECK(co_await storage_.truncate(cx, owner_, from_.record.checkpoint, saving.id.number));
  // A large state occupies the store for a fifth of the time at most.
  rest_until_ = cx.after((4 * (cx.now() - began)) + (saving.outcome ? 0 : kCheckpointWorkTime));
  saving_.reset();
  advance();
  co_return Result<>();
}

rt::Task<Result<>> Instance::save(rt::Cx& cx) {
  const uint64_t number = checkpoints_ + 1;
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || checkpoints_ >= number; }));
  if (checkpoints_ < number) begin_checkpoint();
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || checkpoints_ > number; }));
  co_return snapshot_outcome_;
}

// A checkpoint that is under way is recent enough, if the log continues it.
rt::Task<Result<>> Instance::snapshot(rt::Cx& cx) {
  migrating_ = true;
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_ || !settings().is_volatile; }));
  if (!saving_) begin_checkpoint();
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_ || (saving_->answered && saving_->outcome); }));
  co_return saving_ ? Result<>() : snapshot_outcome_;
}

rt::Task<Result<>> Instance::wait_checkpoint(rt::Cx& cx) {
  return until(cx, [this] { return !saving_; });
}

}  // namespace aspen::daemon
