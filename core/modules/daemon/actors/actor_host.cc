#include "core/modules/daemon/actors/actor_host.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/crypto/tag_rules.h"
#include "core/module/mirror.h"
#include "core/modules/daemon/actors/actor_alarms.h"
#include "core/modules/daemon/actors/actor_sweeper.h"
#include "core/net/limits.h"

namespace aspen::daemon {
namespace {

rt::Task<Result<>> record_long_uses(rt::Cx& cx, ActorKind& kind) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(kind.options.idle_expiry / 4));
    for (const auto& [name, actor] : std::map(kind.actors)) {
      if (actor->busy_since() != kNever) actor->advance();
    }
  }
}

}  // namespace

ActorHost::ActorHost(ActorServices& services)
    : services_(services), daemons_(services.daemons), sweeper_(daemons_.node.executor, [this] { sweep(); }) {
  services_.on_idle = [this](Activation& actor) { on_idle(actor); };
}

Result<uint64_t> ActorHost::add_kind(const std::string& name, ActorKindOptions options) {
  if (serving(name))
    return fail(Code::ALREADY_EXISTS, "actor kind {:?} is already registered on this node", name);
  if (kinds_.size() >= kKindsMax)
    return fail(Code::LIMIT_EXCEEDED, "a node can register at most {} actor kinds", kKindsMax);
  ASPEN_TRY(MethodTable methods, MethodTable::make(options));
  ASPEN_TRY(ActorPartition partition,
            ActorPartition::make(options, daemons_.node.named, services_.stray_calls));
  OutputBacklog backlog(
      [this](const std::string& told) { return place_actor(daemons_.mesh, {told}).has_value(); });
  // NOLINTNEXTLINE(modernize-make-shared): an aggregate that cannot move
  const std::shared_ptr<ActorKind> added(new ActorKind{name, std::move(options), std::move(methods),
                                                       TaskSet(daemons_.node.background), std::move(backlog),
                                                       std::move(partition)});
  added->offer = offer_for(*added);
  ASPEN_CHECK(daemons_.mesh.offer(added->offer));
  kinds_[++last_registration_] = added;
  watch_actor_alarms(daemons_, added,
                     [this, added](const ActorAlarm& alarm) { activate(added, alarm.name).wake(alarm.due); });
  sweep_actors(services_, added);
  if (added->options.idle_expiry != 0)
    added->tasks.spawn("actor use", [added](rt::Cx& cx) { return record_long_uses(cx, *added); });
  if (!services_.has_claims)
    added->tasks.spawn("actor version", [this, name](rt::Cx& cx) { return await_claims(cx, name); });
  if (last_registration_ == 1)
    daemons_.tasks.spawn("actor cordon", [this](rt::Cx& cx) { return follow_cordon(cx); });
  return last_registration_;
}

rt::Task<Result<>> ActorHost::await_claims(rt::Cx& cx, std::string kind) {
  while (!services_.has_claims) {
    ASPEN_CO_CHECK(co_await cx.sleep(kTimerRecheckPeriod));
    std::ignore = co_await services_.learn_claims(cx, kind + '/');
  }
  co_return Result<>();
}

mesh::Offer ActorHost::offer_for(const ActorKind& kind) const {
  return {mesh::OfferKind::actor_kind, kind.name, codec::encode(ActorOffer{kind.options.version, cordoned_})};
}

// Callers place actors by the catalog alone, so the host puts its own cordon there.
rt::Task<Result<>> ActorHost::follow_cordon(rt::Cx& cx) {
  const auto on_row = [this](const Bytes&, const kv::Record* row) {
    cordoned_ = row != nullptr;
    for (const auto& [registration, one] : kinds_) {
      const mesh::Offer offer = offer_for(*one);
      if (!one->retiring && daemons_.mesh.offer(offer))
        daemons_.mesh.withdraw(std::exchange(one->offer, offer));
    }
  };
  module::Mirror rule(*daemons_.node.store, module::Span::key(module::Area::placement, daemons_.id().view()),
                      {.on_row = on_row});
  co_return co_await rule.run(cx);
}

std::shared_ptr<ActorKind> ActorHost::kind(uint64_t registration) const {
  const auto found = kinds_.find(registration);
  return found == kinds_.end() ? nullptr : found->second;
}

std::shared_ptr<ActorKind> ActorHost::serving(const std::string& name) const {
  for (const auto& [registration, one] : kinds_) {
    if (one->name == name && !one->retiring) return one;
  }
  return nullptr;
}

void ActorHost::retire(uint64_t registration) {
  const std::shared_ptr<ActorKind> leaving = kind(registration);
  if (!leaving || std::exchange(leaving->retiring, true)) return;
  daemons_.mesh.withdraw(leaving->offer);
  for (const auto& [name, actor] : std::map(leaving->actors)) actor->advance();
  daemons_.tasks.spawn("actor hand-over", [this, registration, leaving](rt::Cx& cx) -> rt::Task<Result<>> {
    const auto has_calls = [](const auto& entry) { return entry.second->has_calls(); };
    const TimeNs end = cx.after(kActorRetireTime);
    while (!cx.cancelled() && cx.now() < end && std::ranges::any_of(leaving->actors, has_calls))
      std::ignore = co_await wait_until(cx, leaving->changed, end);
    remove(registration);
    co_return Result<>();
  });
}

void ActorHost::remove(uint64_t registration) {
  const std::shared_ptr<ActorKind> removed = kind(registration);
  if (!removed) return;
  kinds_.erase(registration);
  if (!std::exchange(removed->retiring, true)) daemons_.mesh.withdraw(removed->offer);
  removed->tasks.cancel();
  for (const auto& [name, actor] : std::map(removed->actors)) {
    actor->advance();
    unload(*actor);
  }
  removed->changed.notify_all();
  closed_.notify_all();
}

rt::Task<Result<>> ActorHost::hand_over(rt::Cx& cx) {
  for (const auto& [registration, one] : std::map(kinds_)) retire(registration);
  while (!kinds_.empty()) ASPEN_CO_CHECK(co_await closed_.wait(cx));
  co_return Result<>();
}

void ActorHost::close() {
  while (!kinds_.empty()) remove(kinds_.begin()->first);
  sweeper_.disarm();
}

void ActorHost::handle(const net::Connection& from, Request request, Respond respond) {
  if (auto* call = std::get_if<ActorCall>(&request.command))
    return take(from, request.name, std::move(*call), std::move(respond));
  if (const auto* cancel = std::get_if<ActorCancel>(&request.command)) {
    const std::shared_ptr<ActorKind> hosted = serving(cancel->kind);
    if (hosted && hosted->actors.contains(request.name))
      hosted->actors.at(request.name)->cancel(from.peer(), *cancel);
    return;
  }
  const auto& query = std::get<ActorQuery>(request.command);
  const std::shared_ptr<ActorKind> hosted = serving(query.kind);
  ActorWaits waits;
  if (hosted && query.deleted) hosted->has_tombstones = true;
  if (hosted && hosted->actors.contains(request.name)) {
    Activation& actor = *hosted->actors.at(request.name);
    if (query.deleted) actor.forget();
    for (const ActorName& callee : actor.waits) {
      if (waits.actors.size() < kActorChainMax &&
          from.membership().allows(crypto::Permission::daemon, callee.name))
        waits.actors.push_back(callee);
    }
  }
  respond(Reply{.data = codec::encode(waits)});
}

void ActorHost::take(const net::Connection& from, const std::string& name, ActorCall call, Respond respond) {
  Result<> valid = module::check_headers(call.headers);
  if (valid) valid = module::check_name("method", call.method);
  if (!name.starts_with(call.kind + '/') || name.size() == call.kind.size() + 1)
    valid = fail(Code::INVALID_ARGUMENT, "{} is not of the kind {:?}", actor_label(name), call.kind);
  if (!valid) return respond(Reply{.error = valid.error()});
  const std::shared_ptr<ActorKind> hosted = serving(call.kind);
  if (!hosted || place_actor(daemons_.mesh, {call.kind, name}) != daemons_.id())
    return respond(Retry{fmt::format("node {} is not its host", daemons_.id().short_string())});
  // The sender keeps the call, and its later ones to this actor.
  if (call.is_output && !call.claims(ActorClaim::Kind::overdue) &&
      hosted->methods.find(call.method) == nullptr && !ASPEN_MUTANT("actor-tells-fail-on-old-hosts")) {
    return respond(Reply{.error = Error(Code::UNSUPPORTED, Applied::NO,
                                        fmt::format("the host of {} {}", actor_label(name),
                                                    hosted->methods.explain(call.method)))});
  }

  const crypto::Membership& ticket = from.membership();
  const Share share = daemons_.share_of(ticket.share);
  const size_t data_bytes = call.arguments.size() + hosted->cost_of(call.method).reply_bytes;
  // Large calls, and backlogs of single actors, leave space for the others.
  const auto loaded = hosted->actors.find(name);
  const bool queues = loaded != hosted->actors.end() && loaded->second->has_calls();
  const size_t capacity =
      queues || data_bytes > limits::kSmallMessageBytes ? kActorCallsBytesMax / 8 * 7 : kActorCallsBytesMax;
  if (call_bytes_.total() >= capacity || !check_share(share, call_bytes_.use(share, capacity), "calls"))
    return respond(Retry{"its host has too many calls"});
  const size_t bytes = data_bytes + kActorCallOverheadBytes;
  call_bytes_.add(share, bytes);

  // A restarted node may have another ticket than its last record.
  const mesh::Peer* peer = daemons_.mesh.peer(from.peer());
  const bool known = peer != nullptr && crypto::check_claim(ticket.tags, peer->record.tags);
  Principal sender = Principal::of(daemons_.authors, ticket, known ? &peer->record.tags : nullptr);
  if (!sender.tags) sender.tags.emplace();
  add_author(call.authors, std::move(sender));
  activate(hosted, name)
      .offer(from.peer(), std::move(call),
             [this, share, bytes, respond = std::move(respond)](Answer answer) mutable {
               call_bytes_.remove(share, bytes);
               respond(std::move(answer));
             });
}

Activation& ActorHost::activate(const std::shared_ptr<ActorKind>& kind, const std::string& name) {
  std::shared_ptr<Activation>& actor = kind->actors[name];
  if (!actor) {
    actor = std::make_shared<Activation>(services_, kind, name);
    ++loaded_;
  }
  return *actor;
}

void ActorHost::on_idle(Activation& actor) {
  kept_bytes_ = kept_bytes_ - std::exchange(actor.kept_bytes, actor.bytes()) + actor.bytes();
  actor.idle_since = daemons_.node.executor.now();
  if (loaded_ > lab_limit("daemon-actor-kept", kActorsKeptMax, 1) || kept_bytes_ > kActorsKeptBytesMax)
    return unload(actor);
  if (!sweeper_.armed()) sweeper_.arm(actor.idle_since + kActorIdleTime);
}

// Requires: the caller shares its ownership.
void ActorHost::unload(Activation& actor) {
  kept_bytes_ -= std::exchange(actor.kept_bytes, 0);
  auto& actors = actor.kind().actors;
  const auto found = actors.find(actor.actor().name);
  if (found == actors.end() || found->second.get() != &actor) return;
  ASPEN_TEST_ASSERT(actor.idle() || actor.kind().tasks.cancelled());
  actors.erase(found);
  --loaded_;
}

void ActorHost::sweep() {
  const TimeNs now = daemons_.node.executor.now();
  std::vector<std::shared_ptr<Activation>> idle;
  for (const auto& [registration, one] : kinds_) {
    for (const auto& [name, actor] : one->actors) {
      if (actor->idle() && actor->idle_since <= now - kActorIdleTime) idle.push_back(actor);
    }
  }
  for (const std::shared_ptr<Activation>& actor : idle) unload(*actor);
  if (loaded_ > 0) sweeper_.arm(now + kActorIdleTime);
}

module::Counters ActorHost::status() const {
  const ActorTotals& totals = services_.totals;
  module::Counters counters{{"kinds", kinds_.size()},
                            {"loaded", loaded_},
                            {"running", 0},
                            {"stuck", 0},
                            {"failures_total", totals.failures},
                            {"writes_total", totals.writes},
                            {"loads_total", totals.loads},
                            {"conflicts_total", totals.conflicts},
                            {"outputs_total", totals.outputs},
                            {"dropped_total", totals.dropped},
                            {"dead_letters_total", totals.dead_letters},
                            {"expired_total", totals.expired}};
  totals.calls.report(counters, "calls_total", "kind");
  for (const auto& [registration, one] : kinds_) {
    counters["stuck"] += one->overdue.size();
    for (const auto& [name, actor] : one->actors) {
      if (actor->busy_since() != kNever) ++counters["running"];
      if (actor->busy_since() <= daemons_.node.executor.now() - kStuckTime) ++counters["stuck"];
    }
  }
  return counters;
}

}  // namespace aspen::daemon
