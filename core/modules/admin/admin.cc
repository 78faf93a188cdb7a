#include "core/modules/admin/admin.h"

#include "core/base/printable.h"
#include "core/module/store_host.h"
#include "core/modules/admin/auditor.h"
#include "core/modules/admin/enforcer.h"
#include "core/modules/admin/objects.h"
#include "core/modules/admin/protections.h"
#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/trouble.h"
#include "core/modules/revocation/revocation_host.h"

namespace aspen::admin {
namespace {

Result<Request> make_request(rt::Env& env, const NetworkId& network, const std::string& action,
                             std::string target, const ForceOptions& options) {
  Request request{
      .network = network, .target = std::move(target), .to = options.to, .duration = options.duration};
  ASPEN_TRY(request.action, parse_action(action));
  if (request.action == Action::freeze && request.duration == 0) request.duration = kFreezeTimeDefault;
  request.policy.required = options.required;
  for (const std::string& text : options.keys) {
    ASPEN_TRY(const NodeId key, parse_key(text));
    if (!request.policy.keys.insert(key).second)
      return fail(Code::INVALID_ARGUMENT, "{} is given twice; name each operator once", format_key(key));
  }
  if (options.lifetime > kLifetimeMax)
    return fail(Code::LIMIT_EXCEEDED, "a request lasts at most {} s (7 days)", kLifetimeMax / kSecond);
  request.expires =
      std::max<WallNs>(env.wall_now(), 0) + (options.lifetime != 0 ? options.lifetime : kLifetimeDefault);
  while (request.nonce.size() < kNonceBytes) request.nonce += ordered_number(env.random_u64());
  ASPEN_CHECK(check_request(request));
  return request;
}

Result<ForcedAction> inspect_text(const std::string& text) {
  ASPEN_TRY(const Request request, parse_request(text));
  return describe(request);
}

Result<OperatorSignature> sign_text(const std::string& text, const std::string& secret) {
  ASPEN_TRY(const Request request, parse_request(text));
  ASPEN_TRY(const crypto::KeyPair key, parse_secret(secret));
  return OperatorSignature{format_key(key.id()), format_approval(approve(request, key))};
}

}  // namespace

struct Admin::Parts {
  Parts(const module::Context& node, std::unique_ptr<Host> given, daemon::Operator& orders)
      : context(node), host(std::move(given)), enforcer(node.identity.network, *host, log, orders) {}

  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes bytes) {
    Result<Outcome> outcome = co_await handle(cx, std::move(caller), std::move(bytes));
    if (!outcome && cx.cancelled()) outcome = fail(Code::UNAVAILABLE, "{}", outcome.error().message);
    co_return codec::encode(outcome ? *outcome : Outcome{outcome.error()});
  }

  rt::Task<Result<Outcome>> handle(rt::Cx& cx, module::Caller caller, Bytes bytes) {
    ASPEN_CO_TRY(Frame frame, codec::decode<Frame>(bytes, "admin request"));
    auto* const protection = std::get_if<Protect>(&frame);
    ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, protection ? protection->prefix : ""));
    if (!host->has_replica() || !host->roster().leads)
      co_return fail(Code::NOT_LEADER, "this node is not the leader");
    if (auto* note = std::get_if<Note>(&frame)) {
      if (std::ranges::count(host->roster().members, caller.node) == 0)
        co_return fail(Code::PERMISSION_DENIED, "only members write the audit log");
      ASPEN_CO_CHECK(co_await log.write(cx, std::move(*note)));
      co_return Outcome{};
    }
    if (std::holds_alternative<Outcome>(frame))
      co_return fail(Code::PROTOCOL, "a reply was sent as a request");
    if (protection != nullptr) {
      ASPEN_CO_CHECK(replica->version().require(kv::kClusterVersionTeams));
      ASPEN_CO_CHECK(co_await set_protection(cx, *host, log, std::move(caller), std::move(*protection)));
      co_return Outcome{};
    }
    ASPEN_CO_CHECK(host->require_system_keyspace());
    ASPEN_CO_CHECK(co_await log.flush(cx));
    if (shared != nullptr) ASPEN_CO_CHECK(co_await inherit_policy(cx, frame));
    if (auto* force = std::get_if<Force>(&frame))
      co_return co_await enforcer.force(cx, std::move(caller), std::move(*force));
    ASPEN_CO_CHECK(co_await host->catch_up(cx));
    ASPEN_CO_TRY(Enforcer::StoredPolicy stored, enforcer.policy());
    co_return Outcome{.policy = std::move(stored.policy)};
  }

  // Otherwise an action on a named store would need no signatures.
  rt::Task<Result<>> inherit_policy(rt::Cx& cx, const Frame& frame) {
    if (const auto* force = std::get_if<Force>(&frame); force && force->request.action == Action::operators)
      co_return fail(Code::INVALID_ARGUMENT,
                     "a named store has the default store's operators; set them there");
    ASPEN_CO_TRY(Outcome outcome, co_await ask_leader(cx, shared->context.peers, *shared->host, Query{}));
    enforcer.inherit(std::move(outcome.policy));
    co_return Result<>();
  }

  rt::Task<Result<ForcedAction>> send(rt::Cx& cx, Force force) {
    force.call = cx.env().random_u64();
    Result<Outcome> outcome = co_await ask_leader(cx, context.peers, *host, force);
    // An older leader cannot decode the action.
    if (!outcome && outcome.error().code == Code::PROTOCOL && force.request.action >= Action::accept)
      co_return fail(Code::UNSUPPORTED, "the leader runs a release without `{}`; upgrade the members",
                     to_string(force.request.action));
    if (!outcome && force.dry_run) outcome.error().applied = Applied::NO;
    ASPEN_CO_CHECK(outcome);
    std::set<NodeId> signers;
    for (const Approval& approval : force.approvals) signers.insert(approval.key);
    ForcedAction result = describe(force.request);
    result.effect = std::move(outcome->effect);
    result.daemons = std::move(outcome->daemons);
    result.daemons_total = outcome->daemons_total;
    result.required = outcome->policy.required;
    result.signers = format_keys(signers);
    result.applied = !force.dry_run;
    co_return result;
  }

  module::Context context;
  Parts* shared = nullptr;  // in a named store: of the default one
  std::unique_ptr<Host> host;
  node::Replica* replica = nullptr;  // of a member
  AuditLog log{context, *host};
  Enforcer enforcer;
  module::Responder responder{
      context, {kStreamsPerPeerMax, kRequestTime}, std::bind_front(&Parts::answer, this)};
};

Admin::Admin(const module::Context& context, module::Host& node, daemon::Operator& orders)
    : node_(node), parts_(std::make_unique<Parts>(context, node::make_revocation_host(node), orders)) {
  if (context.named != nullptr)
    parts_->shared = static_cast<module::StoreHost&>(node).shared_modules().get<Admin>().parts_.get();
}

Admin::~Admin() = default;

std::vector<net::Subprotocol> Admin::subprotocols() {
  return {
      {.id = module::kAdmin, .on_stream = [this](net::Stream& stream) { parts_->responder.accept(stream); }}};
}

rt::Task<Result<>> Admin::start(rt::Cx& /*cx*/) {
  if (node_.is_member())
    parts_->context.background.spawn("audit log", [this](rt::Cx& task) { return parts_->log.run(task); });
  co_return Result<>();
}

rt::Task<Result<>> Admin::stop(rt::Cx& /*cx*/) {
  parts_->responder.stop();
  co_return Result<>();
}

module::Counters Admin::status() const {
  return parts_->log.status();
}

void Admin::note(const module::Caller& caller, Event event, std::move_only_function<void()> done) {
  const std::string detail = printable_message(event.detail.substr(0, kDetailBytesMax / 2));
  parts_->log.note(caller, {std::move(event.action), std::move(event.target), detail}, 0, std::move(done));
}

Result<> Admin::attach_entry(const module::Caller& caller, Event event, kv::Transaction& transaction) {
  return parts_->log.attach(
      caller, {std::move(event.action), std::move(event.target), std::move(event.detail)}, transaction);
}

std::unique_ptr<node::Auditor> Admin::make_auditor() {
  parts_->replica = node_.replica();
  return node::make_auditor(parts_->log, *node_.replica(), parts_->context.identity,
                            node_.modules().get<module::Attributor>());
}

rt::Task<Result<ForcedAction>> Admin::force(rt::Cx& cx, std::string action, std::string target,
                                            ForceOptions options) {
  ASPEN_CO_TRY(Request request,
               make_request(cx.env(), parts_->context.identity.network, action, std::move(target), options));
  if (options.dry_run && !request.target.empty()) {  // its request may be submitted days later
    ASPEN_CO_CHECK(parts_->context.identity.membership.require(crypto::Permission::admin, {}));
    daemon::Storage storage(*parts_->context.store, request.target);
    ASPEN_CO_TRY(const daemon::Stored stored, co_await storage.find(cx));
    bind_to_life(request, stored.life);
    if (request.action == Action::quarantine) request.position = daemon::stuck_position(stored);
  }
  co_return co_await parts_->send(cx, {.request = std::move(request), .dry_run = options.dry_run});
}

rt::Task<Result<ForcedAction>> Admin::submit(rt::Cx& cx, std::string request,
                                             std::vector<std::string> signatures, bool dry_run) {
  if (signatures.size() > kOperatorsMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "{} signatures were given; at most {}", signatures.size(),
                   kOperatorsMax);
  }
  Force force{.dry_run = dry_run};
  ASPEN_CO_TRY(force.request, parse_request(request));
  for (const std::string& text : signatures) {
    Result<Approval> approval = parse_approval(text);
    if (!approval) {
      co_return fail(approval.error().code, "signature {}: {}", force.approvals.size() + 1,
                     approval.error().message);
    }
    force.approvals.push_back(*std::move(approval));
  }
  co_return co_await parts_->send(cx, std::move(force));
}

rt::Task<Result<Operators>> Admin::operators(rt::Cx& cx) {
  ASPEN_CO_TRY(const Outcome outcome, co_await ask_leader(cx, parts_->context.peers, *parts_->host, Query{}));
  co_return Operators{outcome.policy.required, format_keys(outcome.policy.keys)};
}

rt::Task<Result<std::vector<Entry>>> Admin::audit(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await operators(cx));
  const module::Span all = module::Span::prefix(module::Area::audit, {});
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await module::read_span(cx, *parts_->context.store, all));
  std::vector<Entry> entries;
  for (const kv::KeyRecord& row : rows.entries) {
    ASPEN_CO_TRY(entries.emplace_back(), codec::decode<Entry>(row.record.value, "audit entry"));
    entries.back().revision = row.record.mod_revision;
  }
  std::ranges::sort(entries, {}, &Entry::revision);
  co_return entries;
}

rt::Task<Result<std::vector<ObjectInfo>>> Admin::objects(rt::Cx& cx, std::string prefix,
                                                         std::string after_kind, std::string after_name) {
  return list_objects(cx, parts_->context, std::move(prefix), std::move(after_kind), std::move(after_name));
}

rt::Task<Result<>> Admin::remove_object(rt::Cx& cx, std::string kind, std::string name) {
  return erase_object(cx, parts_->context, std::move(kind), std::move(name));
}

rt::Task<Result<>> Admin::protect(rt::Cx& cx, std::string prefix, std::string lock) {
  if (prefix.empty() || prefix.size() > module::kNameBytesMax)
    co_return fail(Code::INVALID_ARGUMENT, "a protected prefix has 1 to {} bytes", module::kNameBytesMax);
  if (!lock.empty()) ASPEN_CO_CHECK(module::check_name("the lock's name", lock));
  Frame request = Protect{std::move(prefix), std::move(lock)};
  const Result<Outcome> outcome = co_await ask_leader(cx, parts_->context.peers, *parts_->host, request);
  if (!outcome && outcome.error().code == Code::PROTOCOL)
    co_return fail(Code::UNSUPPORTED, "the leader runs a release without protections; upgrade the members");
  ASPEN_CO_CHECK(outcome);
  co_return Result<>();
}

module::Ordered<OperatorKey> Admin::generate_key() {
  const crypto::KeyPair key = crypto::KeyPair::generate();
  return module::ready<OperatorKey>(OperatorKey{format_key(key.id()), format_secret(key)});
}

module::Ordered<ForcedAction> Admin::inspect(const std::string& request) {
  return module::ready(inspect_text(request));
}

module::Ordered<OperatorSignature> Admin::sign(const std::string& request, const std::string& secret) {
  return module::ready(sign_text(request, secret));
}

}  // namespace aspen::admin
