#include "core/modules/projection/fold.h"

#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/rt/idle_time.h"
#include "core/rt/timeout.h"

namespace aspen::projection {

Fold::Fold(const module::Context& context, eventlog::EventLogs& logs, std::string log, FoldOptions options,
           std::shared_ptr<Reducer> reducer)
    : context_(context),
      logs_(logs),
      log_(std::move(log)),
      options_(std::move(options)),
      reducer_(std::move(reducer)),
      rows_(*context.store, log_, options_.checkpoint),
      log_id_(options_.log_id) {
  info_.position = options_.start;
}

Result<> Fold::see_log(uint64_t id) {
  if (log_id_ == 0) log_id_ = id;
  if (id == log_id_) return {};
  return fail(Code::NOT_FOUND, "log \"{}\" was deleted; open the fold again", log_);
}

rt::Task<Result<eventlog::Info>> Fold::describe_log(rt::Cx& cx) {
  Result<eventlog::Info> found = co_await logs_.info(cx, log_);
  if (!found && found.error().code == Code::NOT_FOUND && log_id_ == 0) co_return eventlog::Info();
  ASPEN_CO_TRY(eventlog::Info info, std::move(found));
  ASPEN_CO_CHECK(see_log(info.id));
  if (!info.leader) co_return fail(Code::UNAVAILABLE, "log \"{}\" has no reachable leader", log_);
  co_return info;
}

// A log that does not sync every append can lose its end, and then reuses those offsets.
rt::Task<Result<bool>> Fold::matches_log(rt::Cx& cx, CheckpointHeader header) {
  ASPEN_CO_TRY(const eventlog::Info info, co_await describe_log(cx));
  if (header.log_id != info.id || header.position > info.end) co_return false;
  auto last = co_await logs_.read(cx, log_, {.offset = header.position - 1, .count_max = 1});
  if (!last && last.error().code == Code::COMPACTED) co_return true;
  if (!last) co_return forward_error(std::move(last));
  co_return !last->empty() && last->front().time == header.time;
}

rt::Task<Result<>> Fold::open(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await describe_log(cx));
  std::optional<Checkpoint> saved;
  if (!options_.checkpoint.empty()) {
    ASPEN_CO_TRY(saved, co_await rows_.load(cx));
  }
  if (saved) {
    ASPEN_CO_TRY(const bool trusted, co_await matches_log(cx, saved->header));
    if (trusted) {
      info_.position = info_.checkpoint_position = saved->header.position;
      saved_bytes_ = saved->state.size();
      to_restore_ = std::move(saved->state);
    } else {
      distrusted_ = saved->header.generation;
    }
  }
  saved_position_ = info_.position;
  const eventlog::ReadOptions from{.offset = info_.position,
                                   .follow = true,
                                   .count_max = lab_limit("projection-work-records", kWorkRecordsMax, 3),
                                   .log_id = log_id_};
  ASPEN_CO_TRY(reader_, co_await logs_.open_reader(cx, log_, from));

  start("fold reader", &Fold::read_loop);
  start("fold", &Fold::reduce_loop);
  if (!options_.checkpoint.empty() &&
      context_.identity.membership.allows(crypto::Permission::log_write, log_))
    start("fold checkpoints", &Fold::checkpoint_loop);
  co_return Result<>();
}

void Fold::start(const char* name, rt::Task<Result<>> (Fold::*loop)(rt::Cx&)) {
  auto run = [self = shared_from_this(), loop](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> ended = co_await (self.get()->*loop)(cx);
    if (ended || self->stopped_) co_return Result<>();
    self->info_.failure = ended.error().message;
    if (!cx.cancelled() && ended.error().code != Code::SHUTDOWN) {
      self->on_failure();
      report_loss("a fold of log {:?} has stopped: {}", self->log_, printable_message(ended.error().message));
    }
    self->stop(std::move(ended).error());
    co_return Result<>();
  };
  tasks_.spawn(name, std::move(run));
}

void Fold::stop(Error why) {
  why.applied = Applied::NO;
  if (!stopped_) stopped_ = std::move(why);
  tasks_.cancel();
  if (reader_) logs_.close_reader(*std::exchange(reader_, std::nullopt));
  changed_.notify_all();
}

void Fold::close() {
  closed_ = true;
  stop(Error(Code::CANCELLED, fmt::format("the fold of log \"{}\" is closed", log_)));
}

Result<> Fold::usable() const {
  if (stopped_) return std::unexpected(*stopped_);
  return {};
}

rt::Task<Result<>> Fold::read_loop(rt::Cx& cx) {
  while (!stopped_) {
    if (!inbox_.empty()) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    Result<std::vector<eventlog::Record>> batch = co_await logs_.next_records(cx, *reader_);
    if (!batch && batch.error().retryable()) {
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
      continue;
    }
    ASPEN_CO_TRY(inbox_, std::move(batch));
    if (inbox_.empty()) co_return fail(Code::SHUTDOWN, "the reader of log \"{}\" has ended", log_);
    ASPEN_CO_CHECK(see_log(inbox_.front().log_id));
    changed_.notify_all();
  }
  co_return Result<>();
}

rt::Task<Result<>> Fold::reduce_loop(rt::Cx& cx) {
  if (to_restore_) {
    if (const Result<> restored = co_await reducer_->restore(cx, *std::move(to_restore_)); !restored) {
      co_return fail(
          restored.error().code,
          "the fold of log \"{}\" cannot restore checkpoint \"{}\": {}; delete it or use another name", log_,
          options_.checkpoint, restored.error().message);
    }
    to_restore_.reset();
    changed_.notify_all();
  }
  while (!stopped_) {
    if (snapshot_wanted_) {
      ASPEN_CO_CHECK(co_await take_snapshot(cx));
      if (inbox_.empty()) continue;  // otherwise fold first, so that snapshots cannot starve the records
    }
    if (inbox_.empty()) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    const std::vector<eventlog::Record> records = std::exchange(inbox_, {});
    changed_.notify_all();
    ASPEN_CO_CHECK(co_await apply(cx, records));
  }
  co_return Result<>();
}

rt::Task<Result<>> Fold::apply(rt::Cx& cx, std::span<const eventlog::Record> records) {
  // What follows a failure is offered again. Starting over with one record keeps many failures linear.
  for (size_t count = records.size(); !records.empty();) {
    if (records.front().offset != info_.position) {
      co_return fail(Code::CORRUPT, "log \"{}\" delivered offset {} instead of {}; open the fold again", log_,
                     records.front().offset, info_.position);
    }
    ASPEN_CO_TRY(const Reducer::Progress progress,
                 co_await reducer_->apply(cx, records.first(std::min(count, records.size()))));
    size_t done = progress.folded;
    ASPEN_TEST_ASSERT(done + (progress.failure ? 1 : 0) <= std::min(count, records.size()));
    if (progress.failure && !options_.skip_errors) {
      info_.position += done;
      co_return fail(code::REMOTE_ERROR, "the fold of log \"{}\" failed at offset {}: {}", log_,
                     info_.position, *progress.failure);
    }
    if (progress.failure) {
      info_.skip_reason = fmt::format("offset {}: {}", records[done++].offset, *progress.failure);
      ++info_.skipped;
      report_loss("the fold of log {:?} skipped the record at {}", log_,
                  printable_message(info_.skip_reason));
    }
    ASPEN_ASSERT(done > 0);
    info_.position += done;
    time_ = records[done - 1].time;
    records = records.subspan(done);
    count = progress.failure ? 1 : 2 * count;
    changed_.notify_all();
  }
  co_return Result<>();
}

rt::Task<Result<>> Fold::take_snapshot(rt::Cx& cx) {
  ASPEN_ASSERT(!to_restore_);
  Result<Bytes> state = co_await reducer_->snapshot(cx);
  ASPEN_CO_CHECK(cx.checkpoint());
  if (state && state->size() > kStateBytesMax)
    state = fail(Code::LIMIT_EXCEEDED, "it is {} bytes; at most {}", state->size(), kStateBytesMax);
  if (!state) {
    state.error().applied = Applied::NO;
    state.error().message =
        fmt::format("the fold of log \"{}\" cannot encode its state: {}", log_, state.error().message);
  }
  snapshot_ = std::make_shared<const Snapshot>(Snapshot{info_.position, time_, std::move(state)});
  snapshot_wanted_ = false;
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Fold::wait(rt::Cx& cx, uint64_t position, bool local, uint64_t log_id) {
  // Once the log is deleted, a position that the fold has reached may be one of its successor.
  if (position == 0 || (stopped_ && stopped_->code == Code::NOT_FOUND)) ASPEN_CO_CHECK(usable());
  if (position == 0 && !local) {
    ASPEN_CO_TRY(const eventlog::Info info, co_await describe_log(cx));
    position = info.end;
  }
  for (;;) {
    if (log_id != 0 && log_id_ != 0 && log_id != log_id_) {
      co_return fail(
          Code::NOT_FOUND,
          "the fold follows log \"{}\" with id {}, not {}, so one of the two was deleted; open the "
          "fold again, or use an offset of its log",
          log_, log_id_, log_id);
    }
    if (!to_restore_ && info_.position >= position) co_return Result<>();
    ASPEN_CO_CHECK(usable());
    Result<> woken = co_await changed_.wait(cx);
    if (!woken && woken.error().code == Code::DEADLINE_EXCEEDED) {
      woken.error().message =
          fmt::format("the deadline passed with the fold of log \"{}\" at position {} of {}", log_,
                      info_.position, position);
    }
    ASPEN_CO_CHECK(std::move(woken));
  }
}

rt::Task<Result<std::shared_ptr<const Fold::Snapshot>>> Fold::snapshot(rt::Cx& cx) {
  for (const uint64_t position = info_.position;;) {
    ASPEN_CO_CHECK(usable());
    if (snapshot_ && snapshot_->position >= position) co_return snapshot_;
    if (!std::exchange(snapshot_wanted_, true)) changed_.notify_all();
    ASPEN_CO_CHECK(co_await changed_.wait(cx));
  }
}

rt::Task<Result<>> Fold::checkpoint(rt::Cx& cx) {
  if (options_.checkpoint.empty()) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "the fold of log \"{}\" has no checkpoint; name one when opening it", log_);
  }
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::log_write, log_));
  ASPEN_CO_CHECK(co_await wait(cx, 0, false));
  co_return co_await save(cx);
}

rt::Task<Result<>> Fold::save(rt::Cx& cx) {
  if (info_.position == saved_position_) co_return Result<>();
  ASPEN_CO_TRY(const std::shared_ptr<const Snapshot> taken, co_await snapshot(cx));
  if (!taken->state) co_return std::unexpected(taken->state.error());
  ASPEN_CO_CHECK(co_await describe_log(cx));
  ASPEN_TEST_ASSERT(log_id_ != 0 && taken->position > 0 && taken->position <= info_.position);
  ASPEN_CO_CHECK(
      co_await rows_.save(cx, {log_id_, taken->position, taken->time}, *taken->state, distrusted_));
  info_.checkpoint_position = saved_position_ = std::max(saved_position_, taken->position);
  info_.checkpoint_error.clear();
  saved_bytes_ = taken->state->size();
  co_return Result<>();
}

rt::Task<Result<>> Fold::checkpoint_loop(rt::Cx& cx) {
  while (!stopped_) {
    if (info_.position == saved_position_) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    const DurationNs by_size = kCheckpointInterval * static_cast<DurationNs>(1 + (saved_bytes_ >> 20));
    ASPEN_CO_CHECK(co_await rt::program_sleep(
        cx, options_.checkpoint_interval > 0 ? options_.checkpoint_interval : by_size));
    const Result<> saved =
        co_await rt::timeout(cx, kCheckpointTimeMax, [this](rt::Cx& own) { return save(own); });
    if (saved || stopped_) continue;
    if (info_.checkpoint_error.empty()) {
      report_loss("checkpoint \"{}\" is not saved: {}", options_.checkpoint,
                  printable_message(saved.error().message));
    }
    info_.checkpoint_error = saved.error().message;
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
  }
  co_return Result<>();
}

}  // namespace aspen::projection
