#include "core/modules/daemon/checkpoints.h"

#include "core/base/assert.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/module/disk.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/host_limits.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

void Checkpoints::consider() {
  if (saving_ || !instance_.runs_freely()) return;
  const TimeNs at = core_.checkpoint_due();
  if (at <= now()) return begin();
  if (at != kNever) timer_.arm(at);
}

void Checkpoints::begin() {
  timer_.disarm();
  saving_ = std::make_unique<Saving>(Saving{{owner_.epoch, ++count_}});
  core_.begin_checkpoint(probes_snapshot_);
  if (probes_snapshot_) launch("daemon probe", [this](rt::Cx& cx) { return probe_snapshot(cx); });
  launch("daemon checkpoint", [this](rt::Cx& cx) { return write_checkpoint(cx); });
  advance();
}

rt::Task<Result<>> Checkpoints::probe_snapshot(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await until(cx, [this] { return core_.snapshot_is_next() && !instance_.leaving(); }));
  ASPEN_CO_CHECK(co_await instance_.probe(cx, Callback::snapshot, 0, [this](rt::Cx& task) {
    Work item = core_.run_snapshot(now());
    item.instance = owner_.instance;
    submit_snapshot(std::move(item));
    instance_.report();
    return until(task, [this] { return saving_->answered; });
  }));
  probes_snapshot_ = false;
  instance_.end_probes();
  core_.end_hold();
  advance();
  co_return Result<>();
}

void Checkpoints::submit_snapshot(Work item) {
  const auto answered = [this](Result<Bytes> last, const std::vector<Effect>&) {
    if (instance_.leaving()) return;
    note_activity();
    if (last) add_state(std::move(*last));
    if (!last && saving_->outcome)
      saving_->outcome = std::unexpected(instance_.raised(Callback::snapshot, last.error()));
    Checkpoint checkpoint = core_.finish_snapshot(now());
    saving_->outlived = std::move(checkpoint.outlived);
    saving_->id.position = checkpoint.position;
    if (core_.is_cut() && core_.gate() == checkpoint.position) saving_->unlogged = core_.unlogged_rest();
    saving_->id.state_bytes = saving_->chunks.added();
    saving_->chunks.add(codec::encode(checkpoint));
    saving_->id.bytes = saving_->chunks.added();
    saving_->answered = true;
    advance();
  };
  queue_.submit(std::move(item), answered,
                [this, self = instance_.shared_from_this()](rt::Cx& cx, Bytes part) {
                  return write_state(cx, std::move(part));
                });
}

void Checkpoints::add_state(Bytes part) {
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

rt::Task<Result<Bytes>> Checkpoints::write_state(rt::Cx& cx, Bytes part) {
  add_state(std::move(part));
  if (!saving_->outcome) co_return std::unexpected(saving_->outcome.error());
  ASPEN_CO_CHECK(
      co_await until(cx, [this] { return !saving_ || saving_->chunks.buffered() < kSnapshotBufferBytes; }));
  co_return Bytes();
}

rt::Task<Result<>> Checkpoints::write_checkpoint(rt::Cx& cx) {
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
    note_activity();
    core_.snapshot_progress(cx.now());
    changed_.notify_all();
  }
  ASPEN_CO_CHECK(
      co_await until(cx, [&] { return !probes_snapshot_ && !quarantine_.has_failed(saving.id.position); }));
  if (saving.outcome) {
    saving.outcome = co_await save_outlived(cx);
    if (saving.outcome && core_.was_ever_cut()) saving.outcome = co_await log_rest(cx);
    if (!saving.outcome && saving.outcome.error().code != Code::QUOTA_EXCEEDED) co_return saving.outcome;
  }
  if (saving.outcome) {
    ASPEN_ASSERT(saving.chunks.taken() == saving.id.bytes);
    ASPEN_TEST_ASSERT(saving.id.position >= from_.record.checkpoint.position);
    ASPEN_CO_CHECK(co_await update(cx, [&](Record& record) {
      record.checkpoint = saving.id;
      record.notes.state_version = queue_.version();
      record.notes.state_epoch = owner_.epoch;
      record.notes.unchecked = record.notes.accepted = false;
      if (instance_.holding() && saving.id.position == core_.gate()) record.notes.paused = true;
      deliveries_.write_to(record);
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

// The next host reads the log from the checkpoint's position on.
rt::Task<Result<>> Checkpoints::log_rest(rt::Cx& cx) {
  if (!ASPEN_MUTANT("daemon-cut-hides-a-row"))
    ASPEN_CO_CHECK(co_await storage_.split_log(cx, owner_, saving_->id.position + 1));
  for (Batch& batch : saving_->unlogged) {
    Result<> written = co_await storage_.append(cx, owner_, batch, {});
    if (!written && written.error().code == Code::UNSUPPORTED && drop_headers(batch))
      written = co_await storage_.append(cx, owner_, batch, {});
    ASPEN_CO_CHECK(written);
    core_.note_logged(batch);
  }
  co_return Result<>();
}

rt::Task<Result<>> Checkpoints::save(rt::Cx& cx) {
  const uint64_t number = count_ + 1;
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || count_ >= number; }));
  if (count_ < number) begin();
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || count_ > number; }));
  co_return core_.snapshot_outcome();
}

void Checkpoints::note_refusal(const Error& refusal) {
  if (saving_) saving_->refusal = module::is_disk_full(refusal) ? "the disk is full" : refusal.message;
}

rt::Task<Result<>> Checkpoints::snapshot(rt::Cx& cx, bool fresh) {
  ASPEN_CO_CHECK(co_await until(cx, [&] { return !saving_ || !fresh; }));
  if (!saving_) begin();
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_ || (saving_->answered && saving_->outcome); }));
  co_return saving_ ? Result<>() : core_.snapshot_outcome();
}

rt::Task<Result<>> Checkpoints::wait(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !saving_; }));
  co_return core_.snapshot_outcome();
}

}  // namespace aspen::daemon
