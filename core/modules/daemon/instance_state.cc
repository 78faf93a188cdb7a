// Moves an Instance's state between the program and the store.
#include "core/base/assert.h"
#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/modules/daemon/host_limits.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/model_events.h"

namespace aspen::daemon {

rt::Task<Result<>> Instance::load(rt::Cx& cx) {
  if (state_bytes_max() > kStateBytesMax) ASPEN_CO_CHECK(co_await keeps_work(cx));
  core_.outputs.skip_through(from_.record.delivered);
  ASPEN_CO_CHECK(co_await initialize(cx, Callback::constructor, work(WorkKind::create)));
  const CheckpointId id = from_.record.checkpoint;
  ASPEN_INSTANCE_EVENT("restore {}", id.position);
  if (id.bytes == 0) co_return Result<>();
  ASPEN_CO_TRY(rt::Window::Permit permit,
               co_await services_.restoring.enter(cx, std::min<uint64_t>(id.bytes, kRestoringBytesMax / 4)));
  ASPEN_CO_TRY(Checkpoint checkpoint, co_await storage_.read_checkpoint(cx, id, from_.read_revision));
  core_.restore(checkpoint);

  Work item = work(WorkKind::restore);
  item.size = id.state_bytes;
  item.version = notes().state_version.value_or(version());
  if (!queue_->streams_restore()) item.data.reserve(item.size);
  do {
    ASPEN_CO_TRY(const Bytes part, co_await read_state(cx));
    item.data += part;
  } while (!queue_->streams_restore() && restored_bytes_ < item.size);
  // A restore that hangs must not hold up the other daemons.
  rt::Timer patience(cx.executor(), [&permit] { permit.reset(); });
  patience.arm(cx.after(kRecheckPeriod));
  co_return co_await initialize(cx, Callback::restore, std::move(item));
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

Error Instance::raised(Callback callback, const Error& error) const {
  return {code::REMOTE_ERROR, Applied::NO,
          fmt::format("{}{} of {} failed on node {}: {}", callback == Callback::constructor ? "the " : "",
                      to_string(callback), label(name_), owner_.host.short_string(), error.message)};
}

rt::Task<Result<>> Instance::initialize(rt::Cx& cx, Callback callback, Work item) {
  const auto call = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(task.checkpoint());
    initialized_.reset();
    initialize_by_ = task.after(kRestoreTimeMax);
    queue_->submit(
        std::move(item),
        [this](Result<Bytes> result, const std::vector<Effect>&) {
          initialized_ = std::move(result);
          changed_.notify_all();
        },
        [self = shared_from_this()](rt::Cx& reader, const Bytes&) { return self->read_state(reader); });
    while (!initialized_ && task.now() < initialize_by_)
      ASPEN_CO_CHECK(co_await wait_until(task, changed_, initialize_by_));
    const Result<Bytes> outcome =
        std::exchange(initialized_, std::nullopt)
            .value_or(fail(Code::DEADLINE_EXCEEDED, "it took over {} s", kRestoreTimeMax / kSecond));
    if (outcome) co_return task.checkpoint();
    // A spawn's snapshot is the caller's.
    failed_to_start_ = callback == Callback::constructor || how_ != Start::spawn;
    co_return std::unexpected(raised(callback, outcome.error()));
  };
  auto called = how_ == Start::restart && probes(from_.record) ? probe(cx, callback, 0, call) : call(cx);
  co_return co_await std::move(called);
}

void Instance::consider_checkpoint() {
  if (stage_ != Stage::running || !serving() || saving_ || reserved_ || closing_) return;
  const TimeNs at = core_.checkpoint_due();
  if (at <= now()) return begin_checkpoint();
  if (at != kNever) checkpoint_timer_.arm(at);
}

void Instance::begin_checkpoint() {
  checkpoint_timer_.disarm();
  saving_ = std::make_unique<Saving>(
      Saving{{owner_.epoch, ++checkpoints_, core_.begin_checkpoint(probes_snapshot_)}});
  if (probes_snapshot_) launch("daemon probe", [this](rt::Cx& cx) { return probe_snapshot(cx); });
  launch("daemon checkpoint", [this](rt::Cx& cx) { return write_checkpoint(cx); });
  advance();
}

rt::Task<Result<>> Instance::probe_snapshot(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await until(cx, [this] { return core_.snapshot_is_next() && !leaving_; }));
  ASPEN_CO_CHECK(co_await probe(cx, Callback::snapshot, 0, [this](rt::Cx& task) {
    Work item = core_.run_snapshot(now());
    item.instance = owner_.instance;
    submit_snapshot(std::move(item));
    report();
    return until(task, [this] { return saving_->answered; });
  }));
  probes_snapshot_ = false;
  shared_turn_.reset();
  core_.end_hold();
  advance();
  co_return Result<>();
}

void Instance::submit_snapshot(Work item) {
  const auto answered = [this](Result<Bytes> last, const std::vector<Effect>&) {
    if (leaving_) return;
    active_at_ = now();
    if (last) add_state(std::move(*last));
    if (!last && saving_->outcome)
      saving_->outcome = std::unexpected(raised(Callback::snapshot, last.error()));
    Checkpoint checkpoint = core_.finish_snapshot(now());
    saving_->outlived = std::move(checkpoint.outlived);
    ASPEN_ASSERT(checkpoint.position == saving_->id.position);
    saving_->id.state_bytes = saving_->chunks.added();
    saving_->chunks.add(codec::encode(checkpoint));
    saving_->id.bytes = saving_->chunks.added();
    saving_->answered = true;
    advance();
  };
  queue_->submit(std::move(item), answered, [self = shared_from_this()](rt::Cx& cx, Bytes part) {
    return self->write_state(cx, std::move(part));
  });
}

void Instance::add_state(Bytes part) {
  const uint64_t most = state_bytes_max(services_.keeps_work);
  if (saving_->chunks.added() + part.size() > most)
    saving_->outcome = fail(
        Code::LIMIT_EXCEEDED,
        "the state of {} is over the limit of {} bytes; raise daemon_state_mib in its hosts' ASPEN_LIMITS",
        label(name_), most);
  if (saving_->outcome) saving_->chunks.add(std::move(part));
  core_.snapshot_progress(now());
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
    Bytes chunk = saving.chunks.take();
    if (saving.outcome) {
      const Result<> written = co_await storage_.write_chunk(cx, owner_, saving.id, offset, std::move(chunk));
      if (!written && written.error().code != Code::QUOTA_EXCEEDED) co_return written;
      if (!written) saving.outcome = written;
    }
    active_at_ = cx.now();
    core_.snapshot_progress(active_at_);
    changed_.notify_all();
  }
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !probes_snapshot_ && !has_failed(saving.id.position); }));
  if (saving.outcome) {
    saving.outcome = co_await save_outlived(cx);
    if (!saving.outcome && saving.outcome.error().code != Code::QUOTA_EXCEEDED) co_return saving.outcome;
  }
  if (saving.outcome) {
    ASPEN_ASSERT(saving.chunks.taken() == saving.id.bytes);
    ASPEN_TEST_ASSERT(saving.id.position >= from_.record.checkpoint.position);
    ASPEN_CO_CHECK(co_await update(cx, [&](Record& record) {
      record.checkpoint = saving.id;
      record.notes.state_version = version();
      record.notes.state_epoch = owner_.epoch;
      record.notes.unchecked = record.notes.accepted = false;
      if (closing_ && saving.id.position == core_.gate()) record.notes.paused = true;
    }));
    ++services_.totals.checkpoints;
  } else {
    if (core_.snapshot_outcome())
      report_loss("{} has no new checkpoint until a snapshot succeeds: {:?}", label(name_),
                  saving.outcome.error().message);
    ++services_.totals.snapshot_failures;
  }
  core_.end_checkpoint(saving.outcome);
  ASPEN_TEST_ASSERT(from_.record.checkpoint.position <= core_.inbox.processed());
  ASPEN_CO_CHECK(co_await storage_.truncate(cx, owner_, from_.record.checkpoint, saving.id.number));
  // A large state occupies the store for a fifth of the time at most.
  core_.rest_until(cx.after((4 * (cx.now() - began)) + (saving.outcome ? 0 : kCheckpointWorkTime)));
  saving_.reset();
  advance();
  co_return Result<>();
}

rt::Task<Result<>> Instance::save(rt::Cx& cx) {
  const uint64_t number = checkpoints_ + 1;
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || checkpoints_ >= number; }));
  if (checkpoints_ < number) begin_checkpoint();
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || checkpoints_ > number; }));
  co_return core_.snapshot_outcome();
}

// A checkpoint that is under way is recent enough, if the log continues it.
rt::Task<Result<>> Instance::snapshot(rt::Cx& cx, bool pause) {
  migrating_ = true;
  if (pause) core_.pause();
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || !(pause || settings().is_volatile); }));
  if (!saving_) begin_checkpoint();
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_ || (saving_->answered && saving_->outcome); }));
  co_return saving_ ? Result<>() : core_.snapshot_outcome();
}

rt::Task<Result<>> Instance::wait_checkpoint(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_; }));
  co_return core_.snapshot_outcome();
}

}  // namespace aspen::daemon
