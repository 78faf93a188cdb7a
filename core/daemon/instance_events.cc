// An Instance's inputs, from their arrival through the log and the program to their replies.
#include "core/base/codes.h"
#include "core/daemon/instance.h"

namespace aspen::daemon {

void Instance::offer(const NodeId& sender, Event event, Respond respond) {
  if (stage_ < Stage::serving) {
    return respond(Retry{fmt::format("node {} is restoring it", owner_.host.short_string())});
  }
  if (event.life != from_.life || event.epoch != owner_.epoch) return respond(Retry{"it has restarted"});

  if (leaving_) return respond(Retry{"it is exiting"});
  std::optional<Answer> refusal = obstacle(event.source.has_value());
  // Outputs have no caller to handle an error.
  if (!refusal && inbox_.full() && settings().reject_when_full && !event.source) {
    refusal = Reply{.error = Error(code::BACKPRESSURE,
                                   fmt::format("the mailbox of {} is full, with {} events; send again later",
                                               label(name_), inbox_.backlog()))};
  }
  if (refusal || inbox_.full()) {
    ++counted_.refused;
    ++services_.totals.events_refused;
    if (inbox_.full() && !std::exchange(backpressure_, true)) control(EventKind::backpressure_on);
  }
  inbox_.offer(sender, std::move(event), std::move(respond), refusal);
  commit_inputs();
}

// Why the daemon takes no input, other than a full mailbox. Daemons may send for longer than others, so that
// two which send to each other can catch up.
std::optional<Answer> Instance::obstacle(bool from_daemon) const {
  if (!snapshot_outcome_ && log_bytes() >= kFailingLogBytesMax) {
    return Reply{
        .error = Error(code::BACKPRESSURE, fmt::format("the log of {} is full until a snapshot succeeds: {}",
                                                       label(name_), snapshot_outcome_.error().message))};
  }
  if (log_bytes() >= kLogBytesMax) return Retry{"its log is full until the next checkpoint"};
  if (outputs_.bytes() >= (from_daemon ? 2 : 1) * kOutputBytesMax)
    return Retry{fmt::format("it has {} undelivered outputs", outputs_.size())};
  return {};
}

rt::Task<Result<>> Instance::signal(rt::Cx& cx, EventKind kind, std::string source, Bytes data,
                                    uint64_t session, uint64_t sequence) {
  ASPEN_CO_CHECK(co_await until(
      cx, [this] { return serving() && !obstacle(true) && inbox_.backlog() < 2 * kBacklogEventsMax; }));
  inbox_.offer_own(
      {.data = std::move(data), .kind = kind, .source = Source{std::move(source), session, sequence}});
  commit_inputs();
  co_return co_await until(cx, [this, goal = inbox_.accepted()] { return inbox_.durable() >= goal; });
}

void Instance::control(EventKind kind) {
  if (!serving()) return;
  Work item = work(WorkKind::control);
  item.event = kind;
  ++controls_;
  queue_->submit(std::move(item), [this](const Result<Bytes>&, const std::vector<Effect>&) {
    --controls_;
    changed_.notify_all();
  });
}

// A volatile daemon whose lease is in doubt may have a successor. Logging lets the store fence it.
bool Instance::logging() const {
  if (!settings().is_volatile || (migrating_ && !ASPEN_MUTANT("daemon-migrates-unlogged"))) return true;
  return now() < log_until_ || !lease_.holds(lease_id_, now());
}

void Instance::commit_inputs() {
  if (!serving()) return;
  const bool crowded =
      4 * inbox_.backlog() > 3 * inbox_.capacity() || 4 * inbox_.backlog_bytes() > 3 * kBacklogBytesMax;
  if (crowded && inbox_.backlog() > 1 && !std::exchange(backpressure_, true))
    control(EventKind::backpressure_on);
  while (!writing_ && inbox_.accepted() > inbox_.durable()) {
    writing_ = logging();
    if (writing_) return launch("daemon log", [this](rt::Cx& cx) { return write_log(cx); });
    Batch batch = seal();
    inbox_.commit(batch);
    dispatch(std::move(batch), false);
  }
}

// One write at a time; a batch is whatever arrived during the write before.
rt::Task<Result<>> Instance::write_log(rt::Cx& cx) {
  Batch batch = seal();
  ASPEN_CO_CHECK(co_await storage_.append(cx, owner_, batch));
  ASPEN_CO_CHECK(cx.checkpoint());
  inbox_.commit(batch);
  dispatch(std::move(batch), true);
  writing_ = false;
  commit_inputs();
  co_return Result<>();
}

Batch Instance::seal() {
  Batch batch = inbox_.seal();
  batch.time = std::max<WallNs>(services_.node.executor.env().wall_now(), 0);
  return batch;
}

// Requires: the batch is the last one committed.
void Instance::dispatch(Batch batch, bool logged) {
  unsaved_.since = std::min(unsaved_.since, now());
  for (uint64_t position = batch.first; Input & input : batch.inputs) {
    if (logged) {
      unsaved_.events += ASPEN_BUGGIFY("daemon-checkpoint-early") ? kCheckpointEvents / 4 : 1;
      unsaved_.bytes += input.cost();
    }
    queued_.push_back({position++, batch.epoch, batch.time, logged, std::move(input)});
  }
  advance();
}

// Does whatever has become possible.
void Instance::advance() {
  feed_program();
  const bool relaxed =
      4 * inbox_.backlog() <= inbox_.capacity() && 4 * inbox_.backlog_bytes() <= kBacklogBytesMax;
  if (relaxed && std::exchange(backpressure_, false)) control(EventKind::backpressure_off);
  arm_timers();
  consider_checkpoint();
  changed_.notify_all();
}

void Instance::feed_program() {
  while (!queued_.empty() && queued_.front().position <= gate_ && !leaving_ && !ended_) {
    // An input that may bypass the program waits for the answers before it.
    const bool is_timer = queued_.front().input.kind == EventKind::timer;
    if ((is_timer || queued_.front().input.quarantined) && in_program_ > 0) return;
    Queued next = std::move(queued_.front());
    queued_.pop_front();
    Input& input = next.input;
    if (input.quarantined || (is_timer && !timers_.current(input))) {
      timers_.fire(input, next.time);
      inbox_.finish({.error = Error(code::REMOTE_ERROR, input.data)});
      continue;
    }
    if (in_program_++ == 0) working_since_ = now();
    if (next.position == 0) {
      submit_snapshot();
      continue;
    }
    Work item = work(WorkKind::process, std::move(input.data));
    item.channel = std::move(input.channel);
    item.position = next.position;
    item.missed = input.missed;
    item.event = input.kind;
    item.time = next.time;
    if (input.source) {
      item.source = input.source->daemon;
      item.cause = input.source->cause;
    }
    queue_->submit(std::move(item),
                   [this, next = std::move(next)](Result<Bytes> result, std::vector<Effect> effects) {
                     if (!leaving_) finish(next, std::move(result), std::move(effects));
                   });
  }
}

void Instance::finish(const Queued& item, Result<Bytes> result, std::vector<Effect> effects) {
  --in_program_;
  const TimeNs began = std::exchange(working_since_, now());
  if (item.logged) unsaved_.work_time += working_since_ - began;
  timers_.fire(item.input, item.time);
  if (result) {
    if (const Result<> set = timers_.apply(effects, item.time); !set) result = std::unexpected(set.error());
  }
  if (item.epoch == owner_.epoch) {
    counted_.busy += working_since_ - began;
    ++counted_.processed;
    ++kind_events_;
    counted_.failed += result ? 0 : 1;
    services_.totals.event_failures += result ? 0 : 1;
  }

  const uint64_t position = item.position;
  Reply reply;
  if (!result) {
    const std::string reason = result.error().message;
    if (settings().restart_on_error || from_.record.policy.supervised)
      return leave(
          [=, this, logged = item.logged](rt::Cx& cx) { return crash(cx, position, logged, reason); });
    effects.clear();
    reply.error.emplace(code::REMOTE_ERROR, fmt::format("{} raised: {}", label(name_), reason));
    if (!item.input.wants_reply && serving())
      log(LogLevel::warn, "{} raised on event {}: {:?}", label(name_), position, reason);
  } else if (result->size() > kEventBytesMax) {
    reply.error.emplace(
        Code::LIMIT_EXCEEDED, Applied::MAYBE,
        fmt::format("the reply of {} is {} bytes; at most {}", label(name_), result->size(), kEventBytesMax));
  } else {
    reply.data = std::move(*result);
  }
  add_outputs(item, effects);

  const auto asked = std::ranges::find(effects, EffectKind::exit, &Effect::kind);
  if (asked != effects.end() && (position > from_.record.exit_position || item.epoch == owner_.epoch)) {
    last_reply_ = std::move(reply);
    return leave([this, position, reason = asked->name](rt::Cx& cx) { return exit(cx, position, reason); });
  }
  inbox_.finish(std::move(reply));
  advance();
}

void Instance::arm_timers() {
  alarm_.disarm();
  if (timers_.next() == kNever || !serving() || processed() < timers_wait_for_ || obstacle(false)) return;
  const WallNs wall = services_.node.executor.env().wall_now();
  if (now() >= check_clock_at_) {
    check_clock_at_ = now() + kTimerRecheckPeriod;
    timers_.limit_waits(wall);
  }
  const DurationNs left = timers_.next() - wall;
  // A busy daemon would otherwise keep moving an alarm that is due.
  if (left <= 0) return fire_timers();
  alarm_.arm(now() + std::min(left, kTimerRecheckPeriod));
}

void Instance::fire_timers() {
  std::vector<Input> due = timers_.due(services_.node.executor.env().wall_now());
  if (due.empty()) return arm_timers();
  for (Input& input : due) inbox_.offer_own(std::move(input));
  timers_wait_for_ = inbox_.accepted();
  commit_inputs();
}

}  // namespace aspen::daemon
