#include "core/modules/daemon/actors/actor_caller.h"

#include <fmt/ranges.h>

#include "core/base/buggify.h"
#include "core/base/hash.h"
#include "core/base/mutant.h"
#include "core/base/reason.h"
#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {

std::optional<NodeId> place_actor(const mesh::Mesh& mesh, const ActorName& actor) {
  const std::vector<const mesh::Peer*> peers = mesh.providers(mesh::OfferKind::actor_kind, actor.kind);
  std::optional<NodeId> best;
  std::tuple<bool, bool, uint32_t, Hash> best_rank;
  for (const mesh::Peer* peer : peers) {
    if (!peer->membership.allows(crypto::Permission::daemon, actor.kind + '/')) continue;
    if (peers.size() == 1) return peer->id();
    const auto found = peer->record.offers.lower_bound({mesh::OfferKind::actor_kind, actor.kind});
    const auto offer = codec::decode<ActorOffer>(found->detail, "actor kind").value_or(ActorOffer{});
    const std::tuple rank{peer->state == mesh::State::alive, !offer.cordoned, offer.version,
                          hash("aspen placement", {actor.name, peer->id().view()})};
    if (best && rank < best_rank) continue;
    best = peer->id();
    best_rank = rank;
  }
  return best;
}

Error actor_cycle_error(const std::vector<std::string>& path, Applied applied) {
  return {
      Code::INVALID_ARGUMENT, applied,
      fmt::format("a cycle of actor calls: {}; an actor runs one method at a time, so replace one of these "
                  "calls with `tell`",
                  fmt::join(path, " -> "))};
}

rt::Task<Result<Bytes>> ActorCaller::call(rt::Cx& cx, ActorName actor, ActorCall call, const Lookup* lookup) {
  if (lookup == nullptr && call.claims(ActorClaim::Kind::key))
    co_return co_await call_with_key(cx, std::move(actor), std::move(call));
  call.session = session_;
  call.sequence = ++last_sequence_;
  call.stamp = std::max<WallNs>(cx.env().wall_now(), 0);
  const auto entry = open_.emplace(actor.name, call.sequence).first;
  call.floor = open_.lower_bound({actor.name, 0})->second;
  Result<Bytes> reply = co_await transmit(cx, std::move(actor), std::move(call), lookup);
  open_.erase(entry);
  co_return reply;
}

rt::Task<Result<Bytes>> ActorCaller::call_with_key(rt::Cx& cx, ActorName actor, ActorCall call) {
  const std::string key = call.claim->id;
  const Bytes digest = call_digest(call);
  const Lookup find_reply = [&](rt::Cx& task) -> rt::Task<Result<std::optional<Bytes>>> {
    const Bytes row = claim_key(module::Area::actor_key, actor.name, key);
    ASPEN_CO_TRY(const kv::GetReply got, co_await services_.node.store->get(task, {row}));
    if (!got.record) co_return std::nullopt;
    ASPEN_CO_TRY(KeyedReply kept, codec::decode<KeyedReply>(got.record->value, "stored reply"));
    if (kept.digest == digest) co_return std::move(kept.reply);
    co_return fail(Code::INVALID_ARGUMENT,
                   "{} has run another call with the idempotency key {:?}; use a new key for each operation",
                   actor_label(actor.name), key);
  };
  ASPEN_CO_TRY(std::optional<Bytes> known, co_await find_reply(cx));
  if (known) co_return std::move(*known);
  co_return co_await this->call(cx, actor, std::move(call), &find_reply);
}

// A host does not read the record. So after any doubt the caller does, instead of having the method run
// again.
rt::Task<Result<module::CallRecord>> ActorCaller::call_once(rt::Cx& cx, module::RecordedCall call) {
  const ActorName actor = ActorName::of(call.kind, call.id);
  const Bytes key = module::call_record_key(actor.name, call.record);
  module::SystemStore& store = *services_.node.store;
  for (rt::Backoff backoff = kRetries;; call.repeated = true) {
    if (call.repeated && !ASPEN_MUTANT("run-call-counts-twice")) {
      ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key}));
      if (!got.record) co_return fail(code::FENCED, "the call to {} has ended", actor_label(actor.name));
      if (!got.record->value.empty()) co_return codec::decode<module::CallRecord>(got.record->value, "reply");
    }
    ActorCall request{.kind = call.kind, .method = call.method, .arguments = call.arguments};
    request.claim.emplace(ActorClaim::Kind::record, call.record);
    Result<Bytes> reply = std::unexpected(
        Error(Code::CANCELLED, Applied::NO,
              fmt::format("the call to {} was cancelled, and has no effect", actor_label(actor.name))));
    if (!call.gives_up) reply = co_await this->call(cx, actor, std::move(request));
    if (reply) co_return module::CallRecord{*std::move(reply)};
    const module::CallRecord refusal{.error = reply.error()};
    const Code why = reply.error().code;
    if (why == code::REMOTE_ERROR) co_return refusal;
    if (cx.cancelled() || why == Code::NOT_FOUND) co_return forward_error(std::move(reply));
    if (!call.gives_up && (reply.error().retryable() || reply.error().applied != Applied::NO)) {
      ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
      continue;
    }
    // An earlier transmission may yet arrive, so a refusal counts only once the record has it.
    kv::Transaction settle;
    add_reply(settle, actor, call.record, refusal);
    ASPEN_CO_CHECK(co_await store.write(cx, std::move(settle)));
  }
}

rt::Task<Result<Bytes>> ActorCaller::transmit(rt::Cx& cx, ActorName actor, ActorCall call,
                                              const Lookup* lookup) {
  const bool is_recorded = call.claims(ActorClaim::Kind::record);
  const bool rests_on_receipt = !call.is_output && !call.is_fenced();
  const TimeNs resend_until = cx.after(kActorTombstoneTime);
  bool in_doubt = false;
  const auto failure = [&call](Code code, std::string message) {
    return std::unexpected(Error(code, call.repeated ? Applied::MAYBE : Applied::NO, std::move(message)));
  };
  std::string obstacle = "the mesh has not answered";
  rt::Backoff backoff = kRetries;
  for (Result<> ready = co_await services_.mesh.enter(cx);;) {
    if (!ready) {
      co_return failure(ready.error().code, fmt::format("{}, waiting for {}: {}", ready.error().message,
                                                        actor_label(actor.name), obstacle));
    }
    if (call.repeated && rests_on_receipt && cx.now() > resend_until) {
      co_return failure(Code::SESSION_EXPIRED,
                        fmt::format("{} has not answered for an hour, and may have forgotten the call: {}",
                                    actor_label(actor.name), obstacle));
    }
    if (lookup != nullptr && std::exchange(in_doubt, false)) {
      Result<std::optional<Bytes>> known = co_await (*lookup)(cx);
      if (!known) co_return failure(known.error().code, known.error().message);
      if (*known) co_return std::move(**known);
    }
    if (cx.deadline() != kNever)
      call.timeout = std::clamp<DurationNs>(cx.deadline() - cx.now(), 1, kTimerDelayMax);
    Result<Answer> answer = Retry{};
    if (const std::optional<NodeId> host = place_actor(services_.mesh, actor)) {
      answer = co_await attempt(cx, *host, actor, call);
    } else {
      answer = co_await explain_unhosted(cx, actor, call.repeated);
      // A workflow waits without a worker.
      if (answer && is_recorded && !place_actor(services_.mesh, actor))
        co_return failure(Code::NOT_FOUND, std::get<Retry>(*answer).reason);
    }
    if (!answer) co_return failure(answer.error().code, answer.error().message);
    if (auto* reply = std::get_if<Reply>(&*answer)) {
      if (!reply->error) co_return std::move(reply->data);
      // What a method raises on a repeated call is stored, so no other transmission can run.
      if (call.repeated && reply->error->code != code::REMOTE_ERROR) reply->error->applied = Applied::MAYBE;
      co_return std::unexpected(*reply->error);
    }
    if (const auto* expired = std::get_if<Expired>(&*answer)) {
      if (call.repeated && rests_on_receipt) {
        co_return failure(
            Code::SESSION_EXPIRED,
            fmt::format(
                "{} cannot tell whether it has run the call: it was deleted, or has had {} other callers",
                actor_label(actor.name), kActorSessionsMax));
      }
      in_doubt = true;
      call.stamp = static_cast<WallNs>(std::min(expired->position, kTimeField.max - 1)) + 1;
    } else if (const auto* retry = std::get_if<Retry>(&*answer)) {
      call.repeated = call.repeated || retry->maybe_applied;
      in_doubt = retry->maybe_applied;
      if (call.repeated && is_recorded) co_return failure(Code::UNAVAILABLE, retry->reason);
      // An attempt that the deadline cut short says less than a refusal for load.
      if (!cx.cancelled() || !mention_of(Reason::host_busy, obstacle)) obstacle = retry->reason;
      // Gossip may not have brought the record that its host went by.
      const auto sync = [this](rt::Cx& task) { return services_.mesh.sync(task); };
      if (!cx.cancelled() && !mention_of(Reason::host_busy, obstacle))
        std::ignore = co_await within(cx, kRecheckPeriod, sync);
    }
    ready = cx.checkpoint();
    if (ready && !std::holds_alternative<Retry>(*answer)) {
      ready = co_await cx.sleep(backoff.next());
    } else if (ready) {
      ready = co_await pause(cx, actor.kind + obstacle, backoff.next(), call.arguments.size());
    }
  }
}

rt::Task<Result<>> ActorCaller::pause(rt::Cx& cx, std::string cause, DurationNs delay, size_t bytes) {
  if (!gates_.contains(cause)) {
    std::erase_if(gates_, [](const auto& entry) { return entry.second.use_count() == 1; });
    gates_[cause] = std::make_shared<rt::RetryGate>(cx.executor());
  }
  const std::shared_ptr<rt::RetryGate> gate = gates_.at(cause);
  co_return co_await gate->wait(cx, delay, bytes);
}

rt::Task<Answer> ActorCaller::attempt(rt::Cx& cx, NodeId host, const ActorName& actor,
                                      const ActorCall& call) {
  const Result<> connected = co_await services_.links.connect(cx, host);
  if (!connected) co_return Retry{connected.error().message};
  rt::Oneshot<Answer> answered;
  const TimeNs sent_at = cx.now();
  const Result<uint64_t> request = services_.links.send(
      host, actor.name, call, [&answered](Answer answer) { answered.set(std::move(answer)); });
  if (!request) co_return Retry{request.error().message};
  flights_.emplace(*request, Flight{host, actor, &answered});
  Result<Answer> answer = co_await answered.recv(cx);
  flights_.erase(*request);
  if (answer) {
    services_.links.forget(*request);
    if (ASPEN_BUGGIFY("daemon-actor-answer-lost")) co_return Retry{"the answer was lost", true};
    if (std::holds_alternative<Reply>(*answer)) last_reply_ = {host, cx.now()};
    co_return std::move(*answer);
  }
  if (services_.links.cancel(host, *request, actor.name, {call.kind, call.session, call.sequence}))
    co_return Retry{fmt::format("the stream to its host {} is full", host.short_string())};
  if (last_reply_.first == host && last_reply_.second > sent_at)
    co_return Retry{"it is busy with the calls in its mailbox", true};
  co_return Retry{fmt::format("it is busy, or its host {} or the store is silent", host.short_string()),
                  true};
}

rt::Task<Result<Answer>> ActorCaller::explain_unhosted(rt::Cx& cx, const ActorName& actor, bool in_doubt) {
  const Retry unhosted{fmt::format("no running node has registered the actor kind {:?}", actor.kind)};
  if (in_doubt) co_return unhosted;
  const Result<> synced = co_await services_.mesh.sync(cx);
  if (!synced || place_actor(services_.mesh, actor)) co_return unhosted;
  const Result<StoredActor> stored = co_await read_actor_row(cx, *services_.node.store, actor);
  if (cx.cancelled() || (stored ? stored->at.revision != 0 : stored.error().retryable())) co_return unhosted;
  co_return fail(Code::NOT_FOUND, "{}", unhosted.reason);
}

void ActorCaller::on_suspected(const NodeId& node) {
  for (const auto& [request, flight] : flights_) {
    if (flight.host == node && place_actor(services_.mesh, flight.actor) != node)
      flight.answered->set(Retry{fmt::format("its host {} is silent", node.short_string()), true});
  }
}

rt::Task<ActorWaits> ActorCaller::query(rt::Cx& cx, ActorName actor, bool deleted) {
  ActorWaits waits;
  const auto ask = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await services_.mesh.enter(task));
    const std::optional<NodeId> host = place_actor(services_.mesh, actor);
    if (!host) co_return Result<>();
    const Command question = ActorQuery{actor.kind, deleted};
    ASPEN_CO_TRY(const Answer answer, co_await services_.links.ask(task, *host, actor.name, question));
    if (const auto* reply = std::get_if<Reply>(&answer))
      waits = codec::decode<ActorWaits>(reply->data, "actor waits").value_or(ActorWaits{});
    co_return Result<>();
  };
  std::ignore = co_await within(cx, kSecond, ask);
  co_return waits;
}

// Edge chasing (Chandy, Misra and Haas, "Distributed Deadlock Detection", 1983), breadth first.
rt::Task<std::vector<std::string>> ActorCaller::find_cycle(rt::Cx& cx, std::string waiter, ActorName callee) {
  std::vector<ActorName> found{callee};
  std::vector<std::vector<std::string>> paths(1);
  paths[0].push_back(waiter);
  for (size_t next = 0; next < found.size() && next < kActorChainMax; ++next) {
    std::vector<std::string> path = paths[next];
    path.push_back(found[next].name);
    if (path.back() == waiter) co_return path;
    const ActorWaits waits = co_await query(cx, found[next], false);
    for (const ActorName& other : waits.actors) {
      if (std::ranges::count(found, other) > 0) continue;
      found.push_back(other);
      paths.push_back(path);
    }
  }
  co_return std::vector<std::string>();
}

// The edges are read at different times, so a cycle counts when it is seen twice in a row.
rt::Task<Result<>> ActorCaller::watch_for_cycle(rt::Cx& cx, std::string waiter, ActorName callee) {
  std::vector<std::string> seen;
  for (rt::Backoff backoff(kActorProbeDelay, kSecond);;) {
    ASPEN_CO_CHECK(co_await cx.sleep(seen.empty() ? backoff.next() : kActorProbeDelay));
    std::vector<std::string> cycle = co_await find_cycle(cx, waiter, callee);
    if (!cycle.empty() && cycle == seen) co_return std::unexpected(actor_cycle_error(cycle, Applied::MAYBE));
    seen = std::move(cycle);
  }
}

}  // namespace aspen::daemon
