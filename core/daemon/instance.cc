#include "core/daemon/instance.h"

#include "core/base/codes.h"

namespace aspen::daemon {

Instance::Instance(Services& services, Lease& lease, std::shared_ptr<WorkQueue> queue, uint64_t id,
                   std::string name, Stored from)
    : services_(services),
      lease_(lease),
      queue_(std::move(queue)),
      name_(std::move(name)),
      storage_(services.storage(name_)),
      from_(std::move(from)),
      owner_{services.id(), services.node.identity.session, id, from_.record.epoch + 1},
      inbox_(owner_.epoch),
      tasks_(services.node.background) {}

void Instance::start(Start how, Ended ended) {
  how_ = how;
  on_ended_ = std::move(ended);
  if (how != Start::standby) from_.record.restart_epoch = owner_.epoch;
  launch("daemon", [this](rt::Cx& cx) { return run(cx); });
}

void Instance::end(const Error& why) {
  if (ended_) return;
  ended_ = why;
  tasks_.cancel();
  inbox_.abandon(why.message);
  queue_->destroy(owner_.instance, name_);
  for (const uint64_t subscription : subscriptions_) services_.channels.close(subscription);
  changed_.notify_all();
  on_ended_(*this, why);
}

void Instance::launch(const char* name, module::Ordered<> body) {
  tasks_.spawn(name,
               [self = shared_from_this(), body = std::move(body)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
                 const Result<> outcome = co_await body(cx);
                 if (!outcome)
                   self->end(cx.cancelled() ? Error(kFenced, "its host is closing") : outcome.error());
                 co_return Result<>();
               });
}

rt::Task<Result<>> Instance::until(rt::Cx& cx, std::function<bool()> condition) {
  while (!ended_ && !condition()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return ended_ ? std::unexpected(*ended_) : Result<>();
}

rt::Task<Result<>> Instance::wait_running(rt::Cx& cx) {
  return until(cx, [this] { return stage_ == Stage::running; });
}

void Instance::unreserve() {
  reserved_ = false;
  changed_.notify_all();
}

rt::Task<Result<>> Instance::run(rt::Cx& cx) {
  if (how_ == Start::restart) ASPEN_CO_CHECK(co_await acquire(cx, from_, Phase::recovering));
  ASPEN_CO_CHECK(co_await load(cx));
  if (how_ == Start::standby) ASPEN_CO_CHECK(co_await stand_by(cx));
  ASPEN_CO_CHECK(
      co_await (how_ == Start::spawn ? acquire(cx, from_, Phase::running) : replay(cx, UINT64_MAX)));

  stage_ = Stage::serving;
  pause_ = cx.now() - acquire_began_;
  feed_.open(from_.record.restart_epoch);
  changed_.notify_all();
  launch("daemon log", [this](rt::Cx& task) { return write_log(task); });
  if (how_ != Start::spawn) {
    ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, [](Record& record) {
      record.phase = Phase::running;
      record.failure.reset();
    }));
  }
  stage_ = Stage::running;
  changed_.notify_all();
  if (how_ != Start::spawn) ASPEN_CO_CHECK(co_await storage_.truncate(cx, owner_, from_.record.checkpoint));
  co_return co_await write_checkpoints(cx);
}

rt::Task<Result<>> Instance::acquire(rt::Cx& cx, Stored from, Phase phase) {
  stage_ = Stage::acquiring;
  ASPEN_CO_TRY(const kv::LeaseId lease, co_await lease_.get(cx));
  from.record.host = owner_.host;
  from.record.epoch = owner_.epoch;
  from.record.phase = phase;
  from.record.migration = 0;
  acquire_began_ = cx.now();
  ASPEN_CO_TRY(from_.life, co_await storage_.acquire(cx, std::move(from), owner_, lease));
  stage_ = Stage::acquired;
  co_return Result<>();
}

rt::Task<Result<>> Instance::load(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await initialize(cx, "the constructor", work(WorkKind::create)));
  if (from_.record.checkpoint.epoch != 0) {
    ASPEN_CO_TRY(Checkpoint checkpoint, co_await storage_.read_checkpoint(cx, from_.record.checkpoint));
    inbox_.restore(checkpoint);
    ASPEN_CO_CHECK(co_await initialize(cx, "restore", work(WorkKind::restore, std::move(checkpoint.state))));
  }
  for (const std::string& pattern : from_.record.subscriptions) {
    ASPEN_CO_TRY(const uint64_t subscription, co_await services_.channels.subscribe(cx, pattern));
    start_reading(subscription);
  }
  loaded_ = true;
  changed_.notify_all();
  co_return Result<>();
}

// Replays at least to `position`, or to the end of the log.
rt::Task<Result<>> Instance::replay(rt::Cx& cx, uint64_t position) {
  while (inbox_.accepted() < position) {
    ASPEN_CO_TRY(std::vector<Batch> batches, co_await storage_.read_log(cx, inbox_.accepted() + 1));
    if (batches.empty()) break;
    for (Batch& batch : batches) {
      ASPEN_CO_CHECK(co_await until(cx, [this] { return !inbox_.full(); }));
      ASPEN_CO_CHECK(inbox_.replay(batch));
      feed_.replayed(batch);
      dispatch(std::move(batch));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Instance::stand_by(rt::Cx& cx) {
  while (step_.phase != Phase::cutover) {
    const uint64_t goal = step_.position;
    ASPEN_CO_CHECK(co_await replay(cx, goal));
    ASPEN_CO_CHECK(
        co_await until(cx, [&] { return step_.phase == Phase::cutover || step_.position > goal; }));
  }
  ASPEN_CO_TRY(Stored current, co_await storage_.read(cx));
  if (current.record.migration != migration() || current.owner != from_.owner) {
    co_return fail(kFenced, "the migration was abandoned");
  }
  co_return co_await acquire(cx, std::move(current), Phase::complete);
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

void Instance::offer(const NodeId& sender, Event event, Respond respond) {
  if (stage_ < Stage::serving) {
    return respond(Retry{fmt::format("node {} is restoring it", owner_.host.short_string())});
  }
  if (event.life != from_.life || event.epoch != owner_.epoch) return respond(Retry{"it has restarted"});
  inbox_.offer(sender, std::move(event), std::move(respond));
  changed_.notify_all();
}

// One write at a time; a batch is whatever arrived during the write before.
rt::Task<Result<>> Instance::write_log(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await until(cx, [this] { return inbox_.accepted() > inbox_.durable(); }));
    Batch batch = inbox_.seal();
    ASPEN_CO_CHECK(co_await storage_.append(cx, owner_, batch));
    ASPEN_CO_CHECK(cx.checkpoint());
    inbox_.commit(batch);
    dispatch(std::move(batch));
  }
}

// Requires: the batch is the last one committed.
void Instance::dispatch(Batch batch) {
  if (processed() + 1 == batch.first) working_since_ = services_.node.executor.now();
  for (uint64_t position = batch.first; Input & input : batch.inputs) {
    unsaved_.events += ASPEN_BUGGIFY("daemon-checkpoint-early") ? kCheckpointEvents / 4 : 1;
    unsaved_.bytes += input.cost();
    Work item = work(WorkKind::process, std::move(input.data));
    item.channel = std::move(input.channel);
    item.position = position++;
    item.missed = input.missed;
    const bool log_failure = !input.wants_reply && stage_ >= Stage::serving;
    queue_->submit(std::move(item),
                   [this, log_failure](Result<Bytes> result) { finish(std::move(result), log_failure); });
  }
  changed_.notify_all();
}

void Instance::finish(Result<Bytes> result, bool log_failure) {
  const TimeNs now = services_.node.executor.now();
  unsaved_.work_time += now - std::exchange(working_since_, now);
  Reply reply;
  if (!result) {
    reply.error.emplace(code::REMOTE_ERROR,
                        fmt::format("{} raised: {}", label(name_), result.error().message));
    if (log_failure) {
      log(LogLevel::warn, "{} raised on event {}: {:?}", label(name_), processed() + 1,
          result.error().message);
    }
  } else if (result->size() > kEventBytesMax) {
    reply.error.emplace(
        Code::LIMIT_EXCEEDED, Applied::MAYBE,
        fmt::format("the reply of {} is {} bytes; at most {}", label(name_), result->size(), kEventBytesMax));
  } else {
    reply.data = std::move(*result);
  }
  inbox_.finish(std::move(reply));
  changed_.notify_all();
}

Work Instance::work(WorkKind kind, Bytes data) const {
  return {.kind = kind, .instance = owner_.instance, .name = name_, .data = std::move(data), .channel = {}};
}

Error Instance::raised(const char* function, const Error& error) const {
  return {code::REMOTE_ERROR, Applied::NO,
          fmt::format("{} of {} failed on node {}: {}", function, label(name_), owner_.host.short_string(),
                      error.message)};
}

rt::Task<Result<>> Instance::initialize(rt::Cx& cx, const char* function, Work item) {
  ASPEN_CO_CHECK(cx.checkpoint());
  rt::Timer timeout(cx.executor(), [this, function] {
    end(raised(function,
               {Code::DEADLINE_EXCEEDED, fmt::format("it took over {} s", kRestoreTimeMax / kSecond)}));
  });
  timeout.arm(cx.after(kRestoreTimeMax));
  // If the wait fails the instance ends, which drops the callback.
  bool done = false;
  queue_->submit(std::move(item), [&](const Result<Bytes>& result) {
    if (!result) return end(raised(function, result.error()));
    done = true;
    changed_.notify_all();
  });
  co_return co_await until(cx, [&done] { return done; });
}

rt::Task<Result<>> Instance::write_checkpoints(rt::Cx& cx) {
  const auto wanted = [this] {
    const bool due = unsaved_.events >= kCheckpointEvents || unsaved_.bytes >= kCheckpointBytes ||
                     unsaved_.work_time >= kCheckpointWorkTime;
    return saving_ == Saving::requested || (due && !reserved_);
  };
  for (uint64_t number = 1;; ++number) {
    ASPEN_CO_CHECK(co_await until(cx, wanted));
    saving_ = Saving::snapshot;
    Result<Checkpoint> checkpoint = co_await take_snapshot(cx);
    ASPEN_CO_CHECK(cx.checkpoint());
    TimeNs rest_until = cx.after(kCheckpointWorkTime);
    if (checkpoint) {
      snapshot_outcome_ = {};
      saving_ = Saving::writing;
      changed_.notify_all();
      const TimeNs began = cx.now();
      const CheckpointId id{owner_.epoch, number, checkpoint->position};
      Bytes encoded = codec::encode(std::exchange(*checkpoint, {}));
      ASPEN_CO_CHECK(co_await storage_.write_checkpoint(cx, owner_, id, std::move(encoded)));
      ASPEN_CO_CHECK(co_await storage_.truncate(cx, owner_, id));
      // A large state occupies the store for a fifth of the time at most.
      rest_until = cx.after(4 * (cx.now() - began));
    } else {
      log(LogLevel::warn, "the log of {} grows until a snapshot succeeds: {:?}", label(name_),
          checkpoint.error().message);
      snapshot_outcome_ = std::unexpected(checkpoint.error());
    }
    saving_ = Saving::idle;
    changed_.notify_all();
    while (saving_ == Saving::idle && cx.now() < rest_until)
      ASPEN_CO_CHECK(co_await wait_until(cx, changed_, rest_until));
  }
}

// The snapshot queues behind whole batches, so a checkpoint never splits a row of the log.
rt::Task<Result<Checkpoint>> Instance::take_snapshot(rt::Cx& cx) {
  unsaved_ = {};
  Result<Checkpoint> taken;
  bool done = false;
  queue_->submit(work(WorkKind::snapshot), [&](Result<Bytes> state) {
    if (!state) {
      taken = std::unexpected(raised("snapshot", state.error()));
    } else if (state->size() > kStateBytesMax) {
      taken = fail(Code::LIMIT_EXCEEDED, "the state of {} is {} bytes; at most {}", label(name_),
                   state->size(), kStateBytesMax);
    } else {
      taken = inbox_.save();
      taken->state = std::move(*state);
    }
    unsaved_.work_time = 0;
    working_since_ = services_.node.executor.now();
    done = true;
    changed_.notify_all();
  });
  ASPEN_CO_CHECK(co_await until(cx, [&done] { return done; }));
  co_return taken;
}

// A checkpoint that is under way is recent enough.
rt::Task<Result<>> Instance::snapshot(rt::Cx& cx) {
  if (saving_ == Saving::idle) saving_ = Saving::requested;
  changed_.notify_all();
  ASPEN_CO_CHECK(
      co_await until(cx, [this] { return saving_ == Saving::writing || saving_ == Saving::idle; }));
  co_return snapshot_outcome_;
}

rt::Task<Result<>> Instance::wait_checkpoint(rt::Cx& cx) {
  return until(cx, [this] { return saving_ == Saving::idle; });
}

rt::Task<Result<>> Instance::subscribe(rt::Cx& cx, std::string pattern) {
  std::vector<std::string> patterns = from_.record.subscriptions;
  if (std::ranges::count(patterns, pattern) > 0) co_return Result<>();
  if (patterns.size() >= kSubscriptionsMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "{} has the maximum of {} subscriptions; use a wildcard",
                   label(name_), kSubscriptionsMax);
  }
  patterns.push_back(pattern);
  ASPEN_CO_TRY(const uint64_t subscription, co_await services_.channels.subscribe(cx, std::move(pattern)));
  const Result<> stored =
      co_await storage_.update(cx, owner_, [&](Record& record) { record.subscriptions = patterns; });
  if (!stored) end(stored.error());
  from_.record.subscriptions = std::move(patterns);
  start_reading(subscription);
  co_return stored;
}

void Instance::start_reading(uint64_t subscription) {
  if (ended_) return services_.channels.close(subscription);
  launch("daemon feed",
         [this, index = subscriptions_.size()](rt::Cx& cx) { return read_subscription(cx, index); });
  subscriptions_.push_back(subscription);
}

rt::Task<Result<>> Instance::read_subscription(rt::Cx& cx, size_t index) {
  for (;;) {
    const auto allowance = [this, before = processed()] {
      return static_cast<uint32_t>(feed_.allowance((processed() - before) / subscriptions_.size()));
    };
    ASPEN_CO_CHECK(co_await until(cx, [&allowance] { return allowance() > 0; }));
    ASPEN_CO_TRY(auto messages, co_await services_.channels.next(cx, subscriptions_[index], allowance()));
    if (messages.empty()) co_return fail(kFenced, "its subscription was closed");
    for (channel::Message& message : messages) {
      feed_.receive(
          {.origin = {.node = message.publisher, .session = message.session, .subscription = index + 1},
           .sequence = message.sequence,
           .channel = std::move(message.channel),
           .missed = message.missed,
           .data = std::move(message.data)});
    }
    changed_.notify_all();
  }
}

rt::Task<Result<>> Instance::drain_subscriptions(rt::Cx& cx) {
  for (const uint64_t subscription : subscriptions_)
    ASPEN_CO_CHECK(co_await services_.channels.barrier(cx, subscription));
  co_return co_await until(cx, [this, goal = inbox_.accepted()] { return inbox_.durable() >= goal; });
}

}  // namespace aspen::daemon
