#include "core/modules/daemon/server.h"

#include "core/crypto/tag_rules.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/migration.h"
#include "core/modules/daemon/placement/drainer.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/placement/shutdown.h"
#include "core/modules/daemon/row_access.h"
#include "core/modules/daemon/signing/notary.h"

namespace aspen::daemon {
namespace {

Result<> authorize_request(const crypto::Membership& who, const Request& request) {
  if (request.name.empty() && std::holds_alternative<Probe>(request.command))
    return who.require(crypto::Permission::admin, {});
  ASPEN_CHECK(check_daemon(who, request.name));
  if (const auto* subscribe = std::get_if<Subscribe>(&request.command))
    return authorize_subscriptions(who, {subscribe->pattern});
  if (const auto* spawn = std::get_if<Spawn>(&request.command)) return authorize_record(who, spawn->record);
  // Only a node that could host a daemon may speak for it.
  const auto* event = std::get_if<Event>(&request.command);
  return event != nullptr && event->source ? check_daemon(who, event->source->daemon) : Result<>();
}

Answer answer_of(const Result<>& done) {
  if (done) return Reply{};
  return done.error().code == kFenced ? Answer(Retry{done.error().message, true})
                                      : Reply{.error = done.error()};
}

}  // namespace

Retry Server::not_here() const {
  return {fmt::format("node {} no longer hosts it", services_.id().short_string())};
}

std::shared_ptr<Instance> Server::addressee(const Request& request) const {
  std::shared_ptr<Instance> instance = host_.find(request.name);
  return instance && request.life && *request.life != instance->life() ? nullptr : instance;
}

void Server::handle(const net::Connection& from, Request request, Respond respond) {
  const Result<> allowed = authorize_request(from.membership(), request);
  if (!allowed) return respond(Reply{.error = allowed.error()});

  if (std::holds_alternative<ActorCall>(request.command) ||
      std::holds_alternative<ActorQuery>(request.command) ||
      std::holds_alternative<ActorCancel>(request.command))
    return services_.serve_actor(from, std::move(request), std::move(respond));
  if (std::holds_alternative<Probe>(request.command)) return respond(services_.drainer->report(request.name));
  if (const auto* rank = std::get_if<Rank>(&request.command)) {
    const auto known = [this](const NodeId& node) { return services_.mesh.peer(node) != nullptr; };
    if (services_.placer->ready() && std::ranges::all_of(rank->candidates, known))
      return respond(services_.placer->rank(request.name, *rank));
  }
  if (auto* event = std::get_if<Event>(&request.command)) {
    if (event->headers) {
      const Result<> valid = module::check_headers(*event->headers);
      if (!valid) return respond(Reply{.error = valid.error()});
    }
    const std::shared_ptr<Instance> instance = host_.find(request.name);
    if (!instance) return respond(not_here());
    return instance->offer(from.peer(), std::move(*event), std::move(respond), from.membership().share);
  }
  if (const auto* inspect = std::get_if<Inspect>(&request.command)) {
    const std::shared_ptr<Instance> instance = addressee(request);
    if (!instance || (inspect->epoch != 0 && inspect->epoch != instance->owner().epoch))
      return respond(not_here());
    return respond(instance->statistics());
  }
  if (const auto* summarize = std::get_if<Summarize>(&request.command)) {
    const std::shared_ptr<Instance> instance = addressee(request);
    if (!instance || summarize->epoch != instance->owner().epoch) return respond(not_here());
    const std::optional<Summary> summary = instance->summary();
    return respond(summary ? Answer(Reply{codec::encode(*summary)})
                           : Retry{"it is replaying its log, or waits for a member's signature"});
  }
  if (services_.tasks.cancelled()) return respond(not_here());
  const Share share = services_.share_of(from.membership().share);
  if (running_.total() >= kControlRequestsMax ||
      !check_share(share, running_.use(share, kControlRequestsMax), "requests"))
    return respond(Retry{"its host has too many requests"});
  running_.add(share);
  auto task = [this, share, caller = module::Caller{from.peer(), from.membership()},
               request = std::move(request),
               respond = std::move(respond)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    Result<Answer> answer = co_await control(cx, std::move(caller), std::move(request));
    running_.remove(share);
    if (!answer && cx.cancelled())
      answer = Retry{fmt::format("node {} is closing", services_.id().short_string()), true};
    respond(answer ? std::move(*answer) : Reply{.error = answer.error()});
    co_return Result<>();
  };
  services_.tasks.spawn("daemon request", std::move(task));
}

rt::Task<Result<Authority>> Server::authority_for(rt::Cx& cx, const module::Caller& caller,
                                                  std::vector<std::string> patterns) {
  if (services_.mesh.peer(caller.node) == nullptr) ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
  if (!patterns.empty()) ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
  const mesh::Peer* peer = services_.mesh.peer(caller.node);
  // A restarted node may have another ticket than its last record.
  const bool known = peer != nullptr && crypto::check_claim(caller.ticket.tags, peer->record.tags);
  Principal principal = Principal::of(services_.authors, caller.ticket, known ? &peer->record.tags : nullptr);
  for (const std::string& pattern : patterns) {
    if (FollowedLog::parse(pattern)) continue;  // logs have no policies
    ASPEN_CO_CHECK(services_.channels.authorize_for(caller.ticket,
                                                    principal.tags ? &*principal.tags : nullptr,
                                                    module::Action::subscribe, pattern, nullptr));
  }
  Authority authority = services_.authority();
  if (authority.principals[0].author == principal.author) authority.principals.clear();
  authority.principals.insert(authority.principals.begin(), std::move(principal));
  co_return authority;
}

rt::Task<Result<Answer>> Server::control(rt::Cx& cx, module::Caller from, Request request) {
  ASPEN_CO_CHECK(cx.checkpoint());
  if (const auto* command = std::get_if<Spawn>(&request.command))
    co_return co_await spawn(cx, from, request.name, *command);
  if (const auto* claim = std::get_if<Attest>(&request.command))
    co_return co_await attest(cx, services_, from, request.name, *claim);
  if (const auto* step = std::get_if<Step>(&request.command))
    co_return co_await follow(cx, from.node, request.name, *step);
  if (const auto* rank = std::get_if<Rank>(&request.command)) {
    // A candidate has just joined, and would get no daemons until gossip brought its record here.
    ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
    // So has this host, which knows no loads yet.
    for (const TimeNs end = cx.after(kConsultTime / 2); !services_.placer->ready() && cx.now() < end;)
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMin));
    co_return services_.placer->rank(request.name, *rank);
  }

  const auto* subscribe = std::get_if<Subscribe>(&request.command);
  Authority authority;
  if (subscribe != nullptr) {
    ASPEN_CO_TRY(authority, co_await authority_for(cx, from, std::vector(1, subscribe->pattern)));
  }
  const std::shared_ptr<Instance> instance = addressee(request);
  if (!instance) co_return not_here();
  if (const auto* redo = std::get_if<Redo>(&request.command))
    co_return answer_of(co_await instance->redo(cx, *redo));
  if (!instance->reserve()) co_return Retry{"it is restarting, migrating, saving or subscribing"};
  Result<Answer> answer = Reply{};
  if (const auto* migrate = std::get_if<Migrate>(&request.command)) {
    const TimeNs began = cx.now();
    const bool pause = Migration::should_pause(services_, *instance, migrate->target);
    answer = co_await Migration(services_, *instance, *migrate, pause).run(cx);
    if (!answer && answer.error().code == kDiverged && !pause) {
      const Migrate again{migrate->target, std::max<DurationNs>(migrate->timeout - (cx.now() - began), 0)};
      answer = co_await Migration(services_, *instance, again, true).run(cx);
    }
  } else if (subscribe != nullptr) {
    answer = answer_of(co_await instance->subscribe(cx, subscribe->pattern, std::move(authority)));
  } else if (const auto* close = std::get_if<Close>(&request.command)) {
    answer = answer_of(co_await shut_down_instance(cx, services_, *instance, *close));
  } else if (const auto* save = std::get_if<Save>(&request.command)) {
    answer =
        answer_of(co_await within(cx, save->timeout, [&](rt::Cx& task) { return instance->save(task); }));
  }
  instance->unreserve();
  co_return answer;
}

rt::Task<Result<Answer>> Server::spawn(rt::Cx& cx, module::Caller caller, std::string name, Spawn request) {
  const Record& asked = request.record;
  ASPEN_CO_CHECK(host_.check_grant(asked.kind, caller.ticket));
  ASPEN_CO_TRY(const Authority authority, co_await authority_for(cx, caller, asked.subscriptions));
  Stored from;
  if (asked.checkpoint.bytes != 0) {
    ASPEN_CO_TRY(from, co_await services_.storage(name).read(cx));
    if (from.exists()) co_return Retry{"it exists", true};
    if (!from.owner || from.record.nonce != asked.nonce)
      co_return fail(Code::UNAVAILABLE, "the upload of the snapshot for {} was interrupted; spawn it again",
                     label(name));
  }
  from.record = {.kind = asked.kind,
                 .nonce = asked.nonce,
                 .checkpoint = asked.checkpoint,
                 .subscriptions = asked.subscriptions,
                 .settings = asked.settings,
                 .policy = asked.policy,
                 .notes = {.state_version = from.record.notes.state_version}};
  from.authorities = {{"", authority}};
  for (const std::string& pattern : asked.subscriptions) from.authorities[pattern] = authority;
  if (host_.find(name)) co_return Retry{"another daemon of that name is starting or stopping"};
  ASPEN_CO_TRY(const auto instance, host_.start(Instance::Start::spawn, name, std::move(from)));
  rt::Timer timeout(cx.executor(), [&] {
    if (instance->stage() >= Instance::Stage::acquired) return;
    const bool writing = instance->stage() == Instance::Stage::acquiring;
    if (!writing) host_.avoid(instance->kind());
    instance->end({Code::DEADLINE_EXCEEDED, writing ? Applied::MAYBE : Applied::NO,
                   fmt::format("{} did not start before the deadline: {}", label(name),
                               writing ? "the store has not answered"
                                       : "its constructor or restore has not returned")});
  });
  timeout.arm(cx.after(request.timeout));
  const Result<> running = co_await instance->wait_running(cx);
  if (running) co_return Moved{instance->owner().epoch, 0};
  if (instance->failed_to_start()) {
    // One of these chooses the host of the caller's next spawn.
    std::vector<NodeId> judges{caller.node};
    for (const mesh::Peer* peer : services_.placer->providers(asked)) judges.push_back(peer->id());
    std::ignore =
        co_await within(cx, kRetryDelayMax, [&](rt::Cx& task) { return services_.mesh.push(task, judges); });
  }
  // The uploaded state is gone, and the next attempt says why.
  if (running.error().code == Code::COMPACTED) co_return Retry{running.error().message};
  if (running.error().code == kFenced) co_return Retry{running.error().message, true};
  co_return std::unexpected(running.error());
}

rt::Task<Result<Answer>> Server::follow(rt::Cx& cx, NodeId source, std::string name, Step step) {
  std::shared_ptr<Instance> instance = host_.find(name);
  if (!instance || instance->migration() != step.migration) {
    if (step.phase != Phase::restore)
      co_return fail(Code::UNAVAILABLE, "the target has restarted or unregistered the kind");
    ASPEN_CO_TRY(Stored stored, co_await services_.storage(name).find(cx));
    if (!stored.hosted() || stored.record.host != source || stored.record.migration != step.migration) {
      co_return fail(Code::UNAVAILABLE, "the migration was abandoned");
    }
    if (host_.find(name) != instance) co_return Retry{"the target is starting another instance"};
    // It is left over from an earlier epoch or an abandoned migration.
    if (instance) instance->end({kFenced, "it has moved"});
    const Notes notes = stored.record.notes;
    ASPEN_CO_TRY(instance, host_.start(Instance::Start::standby, name, std::move(stored)));
    // A source that stores no outcomes cannot pause either.
    if (instance->version() != notes.version && !notes.paused && !notes.unchecked)
      instance->end({kDiverged, "the target has another version"});
  }
  co_return co_await instance->follow(cx, step);
}

}  // namespace aspen::daemon
