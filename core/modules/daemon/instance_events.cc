// An Instance's inputs, from their arrival through the log and the program to their replies.
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/model_events.h"
#include "core/modules/daemon/sender.h"

namespace aspen::daemon {

void Instance::offer(const NodeId& sender, Event event, Respond respond, Share sender_share) {
  // A sender of an earlier release takes any owner for a host.
  if (is_courier() && owns() && event.life == from_.life && event.epoch == owner_.epoch)
    return respond(Reply{.error = check_not_exited(name_, from_.record).error()});
  if (stage_ < Stage::serving) {
    return respond(Retry{fmt::format("node {} is restoring it", owner_.host.short_string())});
  }
  if (event.life != from_.life || event.epoch != owner_.epoch) return respond(Retry{"it has restarted"});

  if (leaving_) return respond(Retry{"it is exiting"});
  if (closing_) return respond(Retry{"its host is closing"});
  // Undelivered outputs must not keep out those of other daemons, or two could wait for each other.
  const size_t bytes = event.source ? core_.inbox.backlog_bytes() : buffered_bytes_ + event.data.size();
  if (const Result<> space = check_buffers(bytes); !space) return respond(Retry{space.error().message});
  // A logged call is processed even if its caller has given up.
  DurationNs delay = queue_->delay(now());
  if (delay > 0) delay += core_.held_back_time();
  if (event.timeout && delay > *event.timeout / 4 * 3) {
    ++services_.totals.events_refused;
    const Error why(Code::OVERLOADED, Applied::NO,
                    fmt::format("{} cannot answer before the deadline: its host {} has {} ms of work queued; "
                                "call less, or add hosts",
                                label(name_), owner_.host.short_string(), delay / kMillisecond));
    return core_.inbox.offer(sender, std::move(event), std::move(respond), Reply{.error = why}, sender_share);
  }
  if (!core_.offer(sender, std::move(event), std::move(respond), sender_share)) {
    ++services_.totals.events_refused;
    if (const auto notice = core_.pressure(true)) control(*notice);
  }
  commit_inputs();
}

rt::Task<Result<>> Instance::signal(rt::Cx& cx, EventKind kind, std::string source, Bytes data,
                                    uint64_t session, uint64_t sequence) {
  ASPEN_CO_CHECK(co_await until(cx, [this] {
    return serving() && !core_.obstacle(true) && core_.inbox.backlog() < 2 * kBacklogEventsMax;
  }));
  core_.inbox.offer_own(
      {.data = std::move(data), .kind = kind, .source = Source{std::move(source), session, sequence}});
  commit_inputs();
  co_return co_await wait_durable(cx);
}

rt::Task<Result<>> Instance::wait_durable(rt::Cx& cx) {
  return until(cx, [this, goal = core_.inbox.accepted()] {
    return core_.inbox.durable() >= std::min(goal, core_.inbox.accepted());
  });
}

void Instance::control(EventKind kind) {
  if (!serving()) return;
  Work item = work(WorkKind::control);
  item.event = kind;
  ++controls_;
  active_at_ = now();
  queue_->submit(std::move(item), [this](const Result<Bytes>&, const std::vector<Effect>&) {
    --controls_;
    changed_.notify_all();
  });
}

// A volatile daemon whose lease is in doubt may have a successor. Logging lets the store fence it.
bool Instance::logging() const {
  if (!settings().is_volatile || (migrating_ && !ASPEN_MUTANT("daemon-migrates-unlogged"))) return true;
  return now() < log_until_ || !redoing_.empty() || !lease_.holds(lease_id_, now());
}

// Also stores the outcomes that are due.
void Instance::commit_inputs() {
  if (!owns()) return;
  count_buffers();
  if (const auto notice = serving() ? core_.pressure(false) : std::nullopt) control(*notice);
  while (!writing_) {
    const bool with_inputs = serving() && core_.inbox.accepted() > core_.inbox.durable();
    const TimeNs due = core_.history.due();
    if (!with_inputs && due > now()) {
      if (due != kNever) outcome_timer_.arm(due);
      return;
    }
    writing_ = !with_inputs || logging();
    if (writing_) return launch("daemon log", [=, this](rt::Cx& cx) { return write_log(cx, with_inputs); });
    Batch batch = seal();
    core_.inbox.commit(batch);
    last_unlogged_ = core_.inbox.durable();
    core_.dispatch(std::move(batch), false, now());
    advance();
  }
}

// One write at a time; it holds whatever arrived and was answered during the write before.
rt::Task<Result<>> Instance::write_log(rt::Cx& cx, bool with_inputs) {
  Batch batch = with_inputs || serving() ? seal() : Batch{};
  const Outcomes outcomes = core_.history.seal();
  Result<> written = co_await storage_.append(cx, owner_, batch, outcomes);
  // Senders have checked the cluster version for the headers that they insist on.
  if (!written && written.error().code == Code::UNSUPPORTED && drop_headers(batch))
    written = co_await storage_.append(cx, owner_, batch, outcomes);
  // At a quota, senders get the error. Outcomes have a reserve, so they are tried alone; they and the inputs
  // that have no sender wait for space.
  while (!written && written.error().code == Code::QUOTA_EXCEEDED && !cx.cancelled()) {
    const bool had_inputs = !batch.inputs.empty();
    core_.withdraw(std::exchange(batch, {}), written.error());
    if (!had_inputs) core_.inbox.abandon(written.error().message);
    advance();
    if (!had_inputs || (outcomes.outcomes.empty() && core_.inbox.accepted() > core_.inbox.durable()))
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
    written = {};
    if (!outcomes.outcomes.empty()) written = co_await storage_.append(cx, owner_, batch, outcomes);
  }
  ASPEN_CO_CHECK(written);
  ASPEN_CO_CHECK(cx.checkpoint());
  core_.commit_outcomes();
  if (!batch.inputs.empty()) {
    core_.inbox.commit(batch);
    ASPEN_INSTANCE_EVENT("acknowledge {}", core_.inbox.durable());
    core_.dispatch(std::move(batch), true, now());
  }
  if (serving()) deliveries_.start();
  advance();
  writing_ = false;
  commit_inputs();
  co_return Result<>();
}

rt::Task<Result<>> Instance::store_outcomes(rt::Cx& cx) {
  core_.history.hurry();
  commit_inputs();
  return until(cx, [this, goal = processed() + (leaving_ ? 1 : 0)] {
    return core_.history.stored_position() >= goal;
  });
}

Batch Instance::seal() {
  Batch batch = core_.inbox.seal();
  batch.time = std::max<WallNs>(services_.node.executor.env().wall_now(), 0);
  return batch;
}

// Does whatever has become possible.
void Instance::advance() {
  while (!leaving_ && !ended_) {
    std::optional<Work> item = core_.next(now());
    if (!item) break;
    item->instance = owner_.instance;
    if (item->kind == WorkKind::snapshot) {
      checkpoints_.submit_snapshot(std::move(*item));
      continue;
    }
    queue_->submit(std::move(*item), [this](Result<Bytes> result, std::vector<Effect> effects) {
      if (!leaving_) finish(std::move(result), std::move(effects));
    });
  }
  if (owns()) quarantine_.consider();
  commit_inputs();
  arm_timers();
  if (!event_timer_.armed()) check_event_time();
  checkpoints_.consider();
  report();
  changed_.notify_all();
}

void Instance::finish(Result<Bytes> result, std::vector<Effect> effects) {
  active_at_ = now();
  const bool has_effects = !effects.empty();
  Verdict verdict = core_.finish(std::move(result), std::move(effects), active_at_);
  if (verdict.is_new) {
    ++kind_events_;
    services_.totals.event_failures += verdict.raised ? 1 : 0;
  }
  if (verdict.kind == Verdict::Kind::go_on) {
    if (core_.divergence().position == verdict.position) {
      report_loss("{} {}; give its kind a version", label(name_), printable_message(verdict.reason));
    } else if (!verdict.reason.empty()) {
      log(LogLevel::warn, "{} {}", label(name_), printable_message(verdict.reason));
    }
    if (has_effects && serving()) deliveries_.start();
    return advance();
  }
  if (!owns()) {
    if (following() && verdict.kind == Verdict::Kind::diverge) {
      report_loss(
          "the standby of {} has diverged, and so would a failover: {:?}; make `process` deterministic",
          label(name_), verdict.reason);
    }
    return end(verdict.kind == Verdict::Kind::diverge
                   ? Error(kDiverged, verdict.reason)
                   : Error(kFenced, "it exited or crashed during the replay"));
  }
  leaving_ = true;
  launch("daemon exit", [this, verdict = std::move(verdict)](rt::Cx& cx) { return leave(cx, verdict); });
}

rt::IdleWait Instance::follow_idle_time() {
  const auto left = [this](DurationNs) -> DurationNs {
    rt::Env& env = services_.node.executor.env();
    if (outcome_timer_.armed() || (event_timer_.armed() && busy_since() != kNever)) return 0;
    const bool rings = alarm_.armed() && core_.next_timer() != kNever;
    const bool saves = checkpoints_.timer().armed() && core_.checkpoint_due() != kNever;
    return std::min(rings ? core_.next_timer() - env.wall_now() : kNever,
                    saves ? core_.checkpoint_due() - env.now() : kNever);
  };
  return rt::idle_wait(services_.node.executor, "daemon", left, [this](DurationNs time) {
    core_.skip(time);
    for (rt::Timer* timer : {&alarm_, &checkpoints_.timer()}) {
      if (timer->armed()) timer->arm(now());
    }
  });
}

void Instance::arm_timers() {
  alarm_.disarm();
  if (!serving()) return;
  const WallNs wall = services_.node.executor.env().wall_now();
  const DurationNs delay = core_.timer_delay(now(), wall);
  if (delay == kNever || is_revoked()) return;
  if (delay > 0) return alarm_.arm(now() + delay);
  core_.fire_timers(wall);
  commit_inputs();
}

}  // namespace aspen::daemon
