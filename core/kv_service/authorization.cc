#include "core/kv_service/authorization.h"

#include <algorithm>
#include <variant>

#include "core/base/mutant.h"
#include "core/module/object_name.h"
#include "core/module/steps/step_kind.h"

namespace aspen::node {
namespace {

using crypto::Permission;

enum class Need : uint8_t {
  ticket,        // any
  named_keys,    // for each key that is read, compared or changed, the permission to do so
  reader,        // kv-read on some prefix; the handler hides what is outside it
  observer,      // the same with kv-read or admin
  overseer,      // the same with kv-read, or admin on all names
  lessee,        // the same with lease_permission()
  prefix_admin,  // admin on the command's prefix
  admin,         // admin on all names
  membership,    // a member's ticket
  leader,        // no caller: the leader proposes it itself
};

struct PermissionRow {
  using Kind = std::variant<RequestKind, kv::Command::Kind>;
  Kind kind;
  kv::Keyspace keyspace;
  Need need;
};

constexpr PermissionRow kPermissions[] = {
    {RequestKind::write, kv::Keyspace::user, Need::ticket},
    {RequestKind::get, kv::Keyspace::user, Need::named_keys},
    {RequestKind::range, kv::Keyspace::user, Need::named_keys},
    {RequestKind::status, kv::Keyspace::user, Need::ticket},
    {RequestKind::members, kv::Keyspace::user, Need::ticket},
    {RequestKind::quotas, kv::Keyspace::user, Need::observer},
    {RequestKind::index_scan, kv::Keyspace::user, Need::reader},
    {RequestKind::hold_history, kv::Keyspace::user, Need::reader},
    {RequestKind::indexes, kv::Keyspace::user, Need::observer},
    {RequestKind::lease_keep_alive, kv::Keyspace::user, Need::lessee},
    {RequestKind::lease_info, kv::Keyspace::user, Need::overseer},
    {RequestKind::lease_list, kv::Keyspace::user, Need::overseer},
    {RequestKind::group_command, kv::Keyspace::user, Need::admin},
    {RequestKind::digests, kv::Keyspace::user, Need::membership},
    {RequestKind::join, kv::Keyspace::user, Need::membership},
    {RequestKind::remove_member, kv::Keyspace::user, Need::membership},
    {RequestKind::transfer_leadership, kv::Keyspace::user, Need::membership},

    {kv::Command::Kind::write, kv::Keyspace::user, Need::named_keys},
    {kv::Command::Kind::open_session, kv::Keyspace::user, Need::ticket},
    {kv::Command::Kind::close_session, kv::Keyspace::user, Need::ticket},
    {kv::Command::Kind::lease_grant, kv::Keyspace::user, Need::lessee},
    {kv::Command::Kind::lease_revoke, kv::Keyspace::user, Need::lessee},
    {kv::Command::Kind::compact, kv::Keyspace::user, Need::admin},
    {kv::Command::Kind::quota_set, kv::Keyspace::user, Need::prefix_admin},
    {kv::Command::Kind::index_create, kv::Keyspace::user, Need::admin},
    {kv::Command::Kind::index_drop, kv::Keyspace::user, Need::admin},
    {kv::Command::Kind::leases_expire, kv::Keyspace::user, Need::leader},
    {kv::Command::Kind::leases_checkpoint, kv::Keyspace::user, Need::leader},
    {kv::Command::Kind::index_step, kv::Keyspace::user, Need::leader},
    {kv::Command::Kind::quota_step, kv::Keyspace::user, Need::leader},
    {kv::Command::Kind::raise_version, kv::Keyspace::user, Need::leader},

    {RequestKind::write, kv::Keyspace::system, Need::ticket},
    {RequestKind::wait, kv::Keyspace::system, Need::ticket},  // StepService checks the name
    {RequestKind::get, kv::Keyspace::system, Need::named_keys},
    {RequestKind::range, kv::Keyspace::system, Need::named_keys},
    {RequestKind::lease_keep_alive, kv::Keyspace::system, Need::lessee},
    {kv::Command::Kind::write, kv::Keyspace::system, Need::named_keys},
    {kv::Command::Kind::lease_grant, kv::Keyspace::system, Need::lessee},
    {kv::Command::Kind::lease_revoke, kv::Keyspace::system, Need::lessee},
    {kv::Command::Kind::leases_expire, kv::Keyspace::system, Need::leader},
    {kv::Command::Kind::leases_checkpoint, kv::Keyspace::system, Need::leader},
};

enum class KeyUse : uint8_t { read, write, remove };

using module::KeyRule;
using module::Schema;

Result<KeyRule> key_rule(const Schema& schema, KeyUse use, BytesView area, kv::Keyspace keyspace) {
  if (keyspace == kv::Keyspace::user)
    return module::by_name(use == KeyUse::read ? Permission::kv_read : Permission::kv_write);
  if (const module::AreaRule* row = schema.area_of(area)) {
    const KeyRule& rule = use == KeyUse::read ? row->read : row->write;
    if (rule.who != KeyRule::Who::leader) return rule;
  }
  return fail(Code::PERMISSION_DENIED, "no ticket allows that in this area of the system keyspace");
}

bool range_under(BytesView prefix, BytesView start, BytesView end) {
  const Bytes last = prefix_end(prefix);
  return start >= prefix && (last.empty() || (!end.empty() && end <= last));
}

// One key, or with `end` a range, which one of the ticket's prefixes must cover.
Result<> check_keys(const Schema& schema, const crypto::Membership& who, KeyUse use, BytesView start,
                    std::optional<BytesView> end, kv::Keyspace keyspace) {
  BytesView area = start.substr(0, keyspace == kv::Keyspace::system ? 1 : 0);
  ASPEN_TRY(KeyRule rule, key_rule(schema, use, area, keyspace));
  if (area == module::system_key(module::Area::coord, {}) &&
      module::ObjectName(start.substr(1)).is_job_kind()) {
    area = start.substr(0, 1 + module::kJobKindMark.size());
    rule = module::by_name(Permission::job);
  }
  if (end && !range_under(area, start, *end)) {
    return fail(Code::PERMISSION_DENIED, "a range of the system keyspace must stay within one area");
  }
  if (rule.who == KeyRule::Who::any_ticket) return {};
  if (const module::AreaRule* row = keyspace == kv::Keyspace::system ? schema.area_of(start) : nullptr) {
    const bool admin = who.allows(Permission::admin, {});
    if (admin && use != KeyUse::write && row->removal != nullptr) return {};
    // Whoever may read a row may read its author.
    if (!admin && row->area == module::Area::author && (!end || end->starts_with(area)))
      return check_keys(schema, who, use, start.substr(1), end ? std::optional(end->substr(1)) : end,
                        keyspace);
  }
  if (rule.who != KeyRule::Who::by_name) return who.require(Permission::admin, {});
  if (!end) return who.require(rule.permission, start.substr(area.size()));
  for (const Bytes& prefix : who.prefixes(rule.permission)) {
    if (range_under(Bytes(area) + prefix, start, *end)) return {};
    const BytesView one = crypto::exact_name(rule.permission, prefix);
    if (!one.empty() && start.substr(area.size()) == one && *end <= prefix_end(Bytes(area) + prefix))
      return {};
  }
  return std::unexpected(who.denial(rule.permission));
}

Result<> check_keys(const Schema& schema, const crypto::Membership& who, const kv::Transaction& transaction,
                    kv::Keyspace keyspace);

bool removes(const Schema& schema, const kv::Op& op, kv::Keyspace keyspace) {
  if (op.kind != kv::Op::Kind::put || keyspace != kv::Keyspace::system) return op.kind == kv::Op::Kind::erase;
  const module::AreaRule* area = schema.area_of(op.key);
  return area != nullptr && area->removal != nullptr && area->removal(op).has_value();
}

Result<> check_keys(const Schema& schema, const crypto::Membership& who, const kv::Op& op,
                    kv::Keyspace keyspace) {
  auto key = [&](KeyUse use) { return check_keys(schema, who, use, op.key, std::nullopt, keyspace); };
  auto range = [&](KeyUse use) {
    return check_keys(schema, who, use, op.range.start, op.range.end, keyspace);
  };
  switch (op.kind) {
    case kv::Op::Kind::transaction:
      return check_keys(schema, who, op.nested.at(0), keyspace);
    case kv::Op::Kind::step:
      return coord::authorize_step(schema, who, op);
    case kv::Op::Kind::get:
      return key(KeyUse::read);
    case kv::Op::Kind::range:
    case kv::Op::Kind::changes:
      return range(KeyUse::read);
    case kv::Op::Kind::erase_range:
      if (op.previous) ASPEN_CHECK(range(KeyUse::read));
      return range(KeyUse::remove);
    case kv::Op::Kind::put:
    case kv::Op::Kind::erase:
    case kv::Op::Kind::attach:
      if (op.previous) ASPEN_CHECK(key(KeyUse::read));
      return key(removes(schema, op, keyspace) ? KeyUse::remove : KeyUse::write);
  }
  return fail(Code::PERMISSION_DENIED, "no ticket allows operation {}", static_cast<int>(op.kind));
}

// A compare is a read: its outcome describes the key, and a failed one returns the record.
Result<> check_keys(const Schema& schema, const crypto::Membership& who, const kv::Transaction& transaction,
                    kv::Keyspace keyspace) {
  for (const kv::Compare& compare : transaction.compares) {
    ASPEN_CHECK(check_keys(schema, who, KeyUse::read, compare.key, compare.end, keyspace));
  }
  for (const kv::Op& op : transaction.then) ASPEN_CHECK(check_keys(schema, who, op, keyspace));
  for (const kv::Op& op : transaction.otherwise) ASPEN_CHECK(check_keys(schema, who, op, keyspace));
  return {};
}

Result<> check_keys(const Schema& schema, const crypto::Membership& who, const kv::Command& command) {
  return check_keys(schema, who, command.transaction, command.keyspace);
}

Result<> check_keys(const Schema& schema, const crypto::Membership& who, const Request& request) {
  if (request.kind == RequestKind::get) {
    ASPEN_TRY(const kv::GetRequest get, kv::decode_get_request(BytesView(request.body)));
    return check_keys(schema, who, KeyUse::read, get.key, std::nullopt, request.keyspace);
  }
  ASPEN_TRY(const kv::RangeRequest range, kv::decode_range_request(BytesView(request.body)));
  return check_keys(schema, who, KeyUse::read, range.start, range.end, request.keyspace);
}

std::vector<Bytes> step_lease_scope(const Caller& caller) {
  std::vector<Bytes> scope = caller.ticket->prefixes(Permission::coordinate);
  if (!caller.ticket->allows(Permission::coordinate, module::kJobKindMark)) {
    for (const Bytes& prefix : caller.ticket->prefixes(Permission::job))
      scope.push_back((Bytes(module::kJobKindMark) + prefix).substr(0, limits::kGrantScopeBytesMax));
    std::ranges::sort(scope);
  }
  for (Bytes& prefix : scope) prefix.insert(0, kv::kStepLeaseMark);
  return scope;
}

template <typename Asked>
Result<> check_permission(const Schema& schema, const Caller& caller, const Asked& asked,
                          BytesView prefix = {}) {
  const PermissionRow* row = std::ranges::find_if(kPermissions, [&](const PermissionRow& one) {
    return one.kind == PermissionRow::Kind(asked.kind) && one.keyspace == asked.keyspace;
  });
  const uint64_t kind = kv::encoded_kind(asked.kind, asked.keyspace);
  if (row == std::end(kPermissions))
    return fail(Code::PERMISSION_DENIED, "no ticket allows operation {}", kind);
  const crypto::Membership& who = *caller.ticket;
  switch (row->need) {
    case Need::ticket:
      return {};
    case Need::named_keys:
      if (asked.keyspace == kv::Keyspace::user && who.is_member()) return {};
      return check_keys(schema, who, asked);
    case Need::overseer:
      return who.allows(Permission::admin, {}) ? Result<>() : who.require_some(Permission::kv_read);
    case Need::observer:
      if (!who.prefixes(Permission::admin).empty()) return {};
      [[fallthrough]];
    case Need::reader:
      return who.require_some(Permission::kv_read);
    case Need::lessee:
      if (kv::is_step_lease(prefix, asked.keyspace))
        return who.prefixes(Permission::job).empty() ? who.require_some(Permission::coordinate) : Result<>();
      if (std::is_same_v<Asked, Request> && !renewal_scope(caller, asked.keyspace).empty()) return {};
      return who.require_some(lease_permission(asked.keyspace));
    case Need::prefix_admin:
      return who.require(Permission::admin, prefix);
    case Need::admin:
      return who.require(Permission::admin, {});
    case Need::membership:
      if (who.is_member() || ASPEN_MUTANT("node-anybody-removes-members")) return {};
      return fail(
          Code::PERMISSION_DENIED,
          "joining, removing members and transferring leadership need a member's ticket without a prefix");
    case Need::leader:
      break;
  }
  return fail(Code::PERMISSION_DENIED, "only the leader proposes command {}", kind);
}

}  // namespace

Caller Caller::peer(const NodeId& node, crypto::Membership membership) {
  return {node, std::make_shared<const crypto::Membership>(std::move(membership))};
}

Caller Caller::member(const NodeId& node) {
  // Never destroyed: engine threads may still run while the process exits.
  static const Caller* const any = new Caller(peer({}, {.roles = crypto::kRolesAll, .scope = {}}));
  return {node, any->ticket};
}

Permission lease_permission(kv::Keyspace keyspace) {
  return keyspace == kv::Keyspace::user ? Permission::kv_write : Permission::daemon;
}

std::vector<Bytes> lease_scope(const Caller& caller, const kv::Command& command) {
  if (kv::is_step_lease(command.prefix, command.keyspace)) return step_lease_scope(caller);
  if (command.kind == kv::Command::Kind::lease_revoke && command.keyspace == kv::Keyspace::user &&
      caller.ticket->allows(Permission::admin, {}))
    return {Bytes()};
  std::vector<Bytes> scope = caller.ticket->prefixes(lease_permission(command.keyspace));
  std::erase_if(scope, [&](const Bytes& prefix) { return kv::is_step_lease(prefix, command.keyspace); });
  return scope;
}

std::vector<Bytes> renewal_scope(const Caller& caller, kv::Keyspace keyspace) {
  std::vector<Bytes> scope = lease_scope(caller, {.keyspace = keyspace});
  if (keyspace == kv::Keyspace::system)
    std::ranges::move(step_lease_scope(caller), std::back_inserter(scope));
  return scope;
}

Result<> authorize_read(const Schema& schema, const Caller& caller, BytesView start, BytesView end,
                        kv::Keyspace keyspace) {
  return check_keys(schema, *caller.ticket, KeyUse::read, start, end, keyspace);
}

Result<> authorize(const Schema& schema, const Caller& caller, const Request& request) {
  return check_permission(schema, caller, request);
}

Result<> authorize(const Schema& schema, const Caller& caller, const kv::Command& command) {
  return check_permission(schema, caller, command, command.prefix);
}

Result<> check_not_removed(const raft::Config& config, const NodeId& caller, const Request& request) {
  if (config.find(caller) != nullptr ||
      std::ranges::count(config.removed, caller, &raft::RemovedMember::node) == 0)
    return {};
  if (request.kind == RequestKind::remove_member) {
    ASPEN_TRY(const MemberRequest removal, decode_member_request(request.body));
    if (removal.node == caller) return {};
  }
  return fail(Code::PERMISSION_DENIED, "a removed member cannot remove others or choose the leader");
}

Result<> authorize_values(const Schema& schema, const crypto::Membership& who,
                          const kv::Transaction& transaction) {
  for (const auto* ops : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *ops) {
      for (const kv::Transaction& nested : op.nested) ASPEN_CHECK(authorize_values(schema, who, nested));
      const module::AreaRule* rule = op.kind == kv::Op::Kind::put ? schema.area_of(op.key) : nullptr;
      if (rule != nullptr && rule->authorize_value != nullptr)
        ASPEN_CHECK(rule->authorize_value(who, op.value));
    }
  }
  return {};
}

}  // namespace aspen::node
