#include "core/modules/daemon/instance.h"

#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/model_events.h"

namespace aspen::daemon {
namespace {

bool is_answering(const mesh::Peer* peer) {
  return peer != nullptr && peer->state == mesh::State::alive;
}

}  // namespace

Instance::Instance(Services& services, module::Lease& lease, std::shared_ptr<WorkQueue> queue, uint64_t id,
                   std::string name, Stored from, Share share)
    : services_(services),
      lease_(lease),
      queue_(std::move(queue)),
      name_(std::move(name)),
      storage_(services.storage(name_)),
      from_(std::move(from)),
      owner_{services.id(), services.node.identity.session, id, from_.record.epoch + 1},
      core_(name_, from_, owner_, version()),
      kind_events_(services.totals.events[kind()]),
      share_(share),
      alarm_(services.node.executor, [this] { arm_timers(); }),
      outcome_timer_(services.node.executor, [this] { commit_inputs(); }),
      event_timer_(services.node.executor, [this] { check_event_time(); }),
      watchdog_(services.node.executor, [this] { report(); }),
      tasks_(services.node.background) {}

void Instance::start(Start how, Ended ended) {
  how_ = how;
  on_ended_ = std::move(ended);
  // The inputs stay accepted. Their senders learn why they wait, and send them again.
  storage_.on_disk_full = [this](const Error& refusal) {
    core_.inbox.abandon(refusal.message);
    checkpoints_.note_refusal(refusal);
    report();
  };
  if (how == Start::standby) migration_ = from_.record.migration;
  launch("daemon", [this](rt::Cx& cx) { return run(cx); });
}

void Instance::end(const Error& why) {
  if (ended_) return;
  const std::shared_ptr<Instance> self = shared_from_this();  // the host may hold the only other reference
  const bool is_closed = holding() || (queue_->is_closed() && !migrating_);
  if (is_closed && !is_disowned(why) && serving() && processed() > from_.record.checkpoint.position) {
    report_loss("{} is closed without a checkpoint, so its next host {} the events since {}{}", label(name_),
                settings().is_volatile ? "may lack" : "replays", from_.record.checkpoint.position,
                trouble().second.empty() ? "" : ": " + printable_message(trouble().second));
  }
  ended_ = why;
  tasks_.cancel();
  for (rt::Timer* timer : {&alarm_, &outcome_timer_, &event_timer_, &checkpoints_.timer(), &watchdog_})
    timer->disarm();
  shared_turn_.reset();
  deliveries_.close();
  if (last_reply_) core_.inbox.finish(std::move(*last_reply_));
  core_.inbox.abandon(why.message);
  queue_->destroy(owner_.instance, name_);
  for (const uint64_t subscription : subscriptions_) services_.channels.close(subscription);
  services_.subscribed.remove(share_, subscribed_bytes_);
  count_buffers();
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
  if (migrating_ && !holding()) core_.set_gate(Processor::kOpen);
  if (std::exchange(migrating_, false) && !closing_ && !leaving_) deliveries_.resume();
  reserved_ = false;
  advance();
}

rt::Task<Result<>> Instance::run(rt::Cx& cx) {
  ASPEN_CO_TRY(restore_, co_await read_last_restore(cx, *services_.node.store));
  if (is_courier()) co_return co_await run_courier(cx);
  if (how_ == Start::standby || how_ == Start::follower) ASPEN_CO_CHECK(co_await load_copy(cx));
  if (how_ == Start::spawn) {
    ASPEN_CO_CHECK(co_await load(cx));
    ASPEN_CO_CHECK(co_await open_subscriptions(cx));
    ASPEN_CO_CHECK(co_await acquire(cx, from_, Phase::running));
  } else if (how_ == Start::standby) {
    ASPEN_CO_CHECK(co_await stand_by(cx));
    ASPEN_CO_CHECK(co_await open_gate(cx, Processor::kOpen));
    if (!ASPEN_MUTANT("daemon-serves-before-replay")) ASPEN_CO_CHECK(co_await replay(cx, UINT64_MAX));
    if (notes().unchecked) ASPEN_CO_CHECK(co_await settle(cx));
  } else {
    if (how_ == Start::follower) ASPEN_CO_CHECK(co_await await_promotion(cx));
    ASPEN_CO_CHECK(co_await recover(cx, promotion_ ? *promotion_ : from_));
  }
  ASPEN_CO_CHECK(cx.checkpoint());

  stage_ = Stage::serving;
  ASPEN_INSTANCE_EVENT("serve");
  pause_ = cx.now() - acquire_began_;
  core_.defer_timers();
  std::erase_if(reached_, [this](const NodeId& node) { return !is_answering(services_.mesh.peer(node)); });
  feed_.open(from_.record.restart_epoch, std::exchange(reached_, {}));
  deliveries_.start();
  commit_inputs();
  if (how_ == Start::standby)
    ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, [this](Record& record) {
      record.phase = Phase::running;
      record.notes.unchecked = notes().unchecked;
    }));
  stage_ = Stage::running;
  advance();
  if (how_ == Start::spawn) co_return Result<>();
  co_return co_await storage_.truncate(cx, owner_, from_.record.checkpoint, 0);
}

rt::Task<Result<>> Instance::acquire(rt::Cx& cx, Stored from, Phase phase) {
  if (queue_->options().is_signed && !is_courier()) ASPEN_CO_CHECK(mark_signed(name_, from.record, cx.env()));
  stage_ = Stage::acquiring;
  ASPEN_INSTANCE_EVENT("decide {} {}", from.revision, how_ == Start::standby ? migration_ : 0);
  ASPEN_CO_TRY(lease_id_, co_await lease_.get(cx));
  // A forced cutover can lose channel messages, like a restart.
  if (std::exchange(from.record.forced, false) || how_ != Start::standby)
    from.record.restart_epoch = owner_.epoch;
  from.record.host = owner_.host;
  from.record.epoch = owner_.epoch;
  from.record.phase = phase;
  from.record.migration = 0;
  const Notes before = from.record.notes;
  Notes& next = from.record.notes;
  next.epoch = owner_.epoch;
  next.paused &= how_ == Start::restart || is_courier();  // until it processes the log
  next.copy = {};
  next.waits_for.clear();
  if (next.trouble != Trouble::diverged) next.trouble = Trouble::none;
  if (phase < Phase::recovering) {
    next.version = version();
    if (Divergence foreign = note_foreign_reads(); foreign.position != 0) next.tolerated = std::move(foreign);
  }
  if (!next.state_version) next.state_version = version();
  acquire_began_ = cx.now();
  ASPEN_CO_TRY(from.life, co_await storage_.acquire(cx, from, owner_, lease_id_, how_ == Start::spawn,
                                                    restore_.revision));
  from_ = std::move(from);
  core_.take_over(before);
  core_.outputs.skip_through(from_.record.delivered);
  stage_ = Stage::acquired;
  co_return Result<>();
}

rt::Task<Result<>> Instance::update(rt::Cx& cx, std::function<void(Record&)> change) {
  ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, change));
  const uint64_t delivered = from_.record.delivered;
  change(from_.record);
  from_.record.delivered = delivered;  // more may have arrived since the write
  from_.record.progress.clear();
  active_at_ = cx.now();
  co_return Result<>();
}

Work Instance::work(WorkKind kind, Bytes data) const {
  return {.kind = kind,
          .instance = owner_.instance,
          .name = name_,
          .data = std::move(data),
          .channel = {},
          .share = share_};
}

rt::Task<Result<uint64_t>> Instance::open_subscription(rt::Cx& cx, std::string pattern) {
  if (FollowedLog::parse(pattern)) co_return uint64_t{0};
  co_return co_await services_.channels.subscribe(cx, pattern);
}

rt::Task<Result<>> Instance::open_subscriptions(rt::Cx& cx) {
  for (const std::string& pattern : from_.record.subscriptions) {
    ASPEN_CO_TRY(const uint64_t subscription, co_await open_subscription(cx, pattern));
    start_reading(subscription, pattern);
    if (subscription != 0 && owns()) {
      report_loss(
          "{} has restarted, so it lacks what was published to {:?} meanwhile; to miss nothing, follow an "
          "event log",
          label(name_), pattern);
    }
  }
  if (how_ == Start::standby && !subscriptions_.empty()) {
    for (const mesh::Peer* peer : services_.mesh.providers(mesh::OfferKind::publication, "")) {
      if (is_answering(peer)) reached_.insert(peer->id());
    }
  }
  loaded_ = true;
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Instance::subscribe(rt::Cx& cx, std::string pattern, Authority authority) {
  std::vector<std::string> patterns = from_.record.subscriptions;
  if (std::ranges::count(patterns, pattern) > 0 || follows(pattern)) co_return Result<>();
  const bool is_log = FollowedLog::parse(pattern).has_value();
  if (is_log) ASPEN_CO_CHECK(co_await check_can_follow(cx, pattern));
  if (patterns.size() >= kSubscriptionsMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "{} has the maximum of {} subscriptions; use a wildcard",
                   label(name_), kSubscriptionsMax);
  }
  ASPEN_CO_CHECK(check_share(share_, services_.subscribed.use(share_, mesh::kOffersBytesMax),
                             "the host's bytes of subscriptions", Code::LIMIT_EXCEEDED));
  patterns.push_back(pattern);
  ASPEN_CO_TRY(const uint64_t subscription, co_await open_subscription(cx, pattern));
  const Authorities added{{pattern, std::move(authority)}};
  const auto add = [&](Record& record) {
    record.subscriptions = patterns;
    if (!is_log) return;
    std::vector<std::string>& tags = record.policy.placement.tags;
    std::erase(tags, kFollowsTag);
    tags.emplace_back(kFollowsTag);
  };
  const Result<> stored = co_await storage_.update(cx, owner_, add, added);
  if (!stored && stored.error().code == Code::QUOTA_EXCEEDED) {
    services_.channels.close(subscription);
    co_return stored;
  }
  if (!stored) end(stored.error());
  from_.record.subscriptions = std::move(patterns);
  from_.authorities.insert(added.begin(), added.end());
  start_reading(subscription, pattern);
  co_return stored;
}

void Instance::start_reading(uint64_t subscription, const std::string& pattern) {
  if (ended_) return services_.channels.close(subscription);
  services_.subscribed.add(share_, pattern.size() + kSubscriptionOverheadBytes);
  subscribed_bytes_ += pattern.size() + kSubscriptionOverheadBytes;
  launch("daemon feed", [this, is_log = subscription == 0, index = subscriptions_.size()](rt::Cx& cx) {
    return is_log ? follow_log(cx, index) : read_subscription(cx, index);
  });
  subscriptions_.push_back(subscription);
}

rt::Task<Result<uint32_t>> Instance::await_allowance(rt::Cx& cx) {
  const auto blocked = [this] {
    return serving() && (core_.obstacle(false) || !check_buffers(buffered_bytes_));
  };
  const auto allowance = [this, before = processed()] {
    // The migration of a paused daemon waits until its messages are logged.
    const size_t earned = (migrating_ || parked_) && core_.gate() != Processor::kOpen
                              ? 2 * kFeedBacklogEvents
                              : (processed() - before) / subscriptions_.size();
    return static_cast<uint32_t>(feed_.allowance(earned));
  };
  ASPEN_CO_CHECK(co_await until(cx, [&] { return allowance() > 0 && !blocked(); }));
  co_return allowance();
}

// A policy has disconnected it. A restart would also cost a volatile daemon its state.
rt::Task<Result<>> Instance::reopen_subscription(rt::Cx& cx, size_t index) {
  const std::string pattern = from_.record.subscriptions.at(index);
  report_loss(
      "{} was too slow for the policy on {:?}, and lacks messages; to miss nothing, follow an event log",
      label(name_), pattern);
  services_.channels.close(subscriptions_[index]);
  ASPEN_CO_TRY(const uint64_t subscription, co_await open_subscription(cx, pattern));
  subscriptions_[index] = subscription;
  if (ended_) services_.channels.close(subscription);
  feed_.note_gap(index + 1);
  co_return Result<>();
}

rt::Task<Result<>> Instance::read_subscription(rt::Cx& cx, size_t index) {
  const std::string pattern = from_.record.subscriptions.at(index);
  for (;;) {
    ASPEN_CO_TRY(const uint32_t allowance, co_await await_allowance(cx));
    auto read = co_await services_.channels.next(cx, subscriptions_[index], allowance);
    if (!read && read.error().code == code::BACKPRESSURE && serving() &&
        !ASPEN_MUTANT("daemon-restarts-at-overflow")) {
      ASPEN_CO_CHECK(co_await reopen_subscription(cx, index));
      continue;
    }
    ASPEN_CO_TRY(auto messages, std::move(read));
    if (messages.empty()) co_return fail(kFenced, "its subscription was closed");
    for (channel::Message& message : messages) {
      if (refuses(pattern, message)) continue;
      std::optional<Source> source;
      if (const auto& stamp = message.stamp) {
        const bool is_of_actor = stamp->cause.empty();
        const uint64_t mask = is_of_actor ? store_mask(services_.node, life()) : life_mask();
        source = Source{stamp->daemon, stamp->life ^ mask, stamp->sequence, 0, stamp->cause};
      }
      feed_.receive(
          {.origin = {.node = message.publisher, .session = message.session, .subscription = index + 1},
           .sequence = message.sequence,
           .channel = std::move(message.channel),
           .missed = message.missed,
           .data = std::move(message.data),
           .source = std::move(source),
           .headers = std::move(message.headers)});
    }
    commit_inputs();
  }
}

rt::Task<Result<>> Instance::drain_subscriptions(rt::Cx& cx) {
  for (const uint64_t subscription : subscriptions_) {
    if (subscription != 0) ASPEN_CO_CHECK(co_await services_.channels.barrier(cx, subscription));
  }
  co_return co_await wait_durable(cx);
}

}  // namespace aspen::daemon
