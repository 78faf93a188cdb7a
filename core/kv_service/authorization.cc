#include "core/kv_service/authorization.h"

#include <algorithm>
#include <variant>

#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::node {
namespace {

enum class Permission : uint8_t {
  client,      // any ticket; the handler hides leases, quotas and indexes outside the ticket's prefix
  named_keys,  // the ticket's prefix covers every key that is read, compared or changed
  all_keys,    // a ticket without a prefix
  membership,  // a member's ticket without a prefix
  leader,      // no caller: the leader proposes it itself
};

struct PermissionRow {
  using Kind = std::variant<RequestKind, kv::Command::Kind>;
  Kind kind;
  kv::Keyspace keyspace;
  Permission permission;
};

constexpr PermissionRow kPermissions[] = {
    {RequestKind::write, kv::Keyspace::user, Permission::client},
    {RequestKind::get, kv::Keyspace::user, Permission::named_keys},
    {RequestKind::range, kv::Keyspace::user, Permission::named_keys},
    {RequestKind::status, kv::Keyspace::user, Permission::client},
    {RequestKind::members, kv::Keyspace::user, Permission::client},
    {RequestKind::quotas, kv::Keyspace::user, Permission::client},
    {RequestKind::index_scan, kv::Keyspace::user, Permission::client},
    {RequestKind::indexes, kv::Keyspace::user, Permission::client},
    {RequestKind::lease_keep_alive, kv::Keyspace::user, Permission::client},
    {RequestKind::lease_info, kv::Keyspace::user, Permission::client},
    {RequestKind::lease_list, kv::Keyspace::user, Permission::client},
    {RequestKind::group_command, kv::Keyspace::user, Permission::all_keys},
    {RequestKind::join, kv::Keyspace::user, Permission::membership},
    {RequestKind::remove_member, kv::Keyspace::user, Permission::membership},
    {RequestKind::transfer_leadership, kv::Keyspace::user, Permission::membership},

    {kv::Command::Kind::write, kv::Keyspace::user, Permission::named_keys},
    {kv::Command::Kind::open_session, kv::Keyspace::user, Permission::client},
    {kv::Command::Kind::close_session, kv::Keyspace::user, Permission::client},
    {kv::Command::Kind::lease_grant, kv::Keyspace::user, Permission::client},
    {kv::Command::Kind::lease_revoke, kv::Keyspace::user, Permission::client},
    {kv::Command::Kind::compact, kv::Keyspace::user, Permission::all_keys},
    {kv::Command::Kind::quota_set, kv::Keyspace::user, Permission::all_keys},
    {kv::Command::Kind::index_create, kv::Keyspace::user, Permission::all_keys},
    {kv::Command::Kind::index_drop, kv::Keyspace::user, Permission::all_keys},
    {kv::Command::Kind::leases_expire, kv::Keyspace::user, Permission::leader},
    {kv::Command::Kind::index_step, kv::Keyspace::user, Permission::leader},
    {kv::Command::Kind::quota_step, kv::Keyspace::user, Permission::leader},
    {kv::Command::Kind::raise_version, kv::Keyspace::user, Permission::leader},

    {RequestKind::write, kv::Keyspace::system, Permission::client},
    {RequestKind::get, kv::Keyspace::system, Permission::named_keys},
    {RequestKind::range, kv::Keyspace::system, Permission::named_keys},
    {RequestKind::lease_keep_alive, kv::Keyspace::system, Permission::client},
    {kv::Command::Kind::write, kv::Keyspace::system, Permission::named_keys},
    {kv::Command::Kind::lease_grant, kv::Keyspace::system, Permission::client},
    {kv::Command::Kind::lease_revoke, kv::Keyspace::system, Permission::client},
    {kv::Command::Kind::leases_expire, kv::Keyspace::system, Permission::leader},
};

bool within(const kv::Transaction& transaction, BytesView scope, kv::Keyspace keyspace) {
  auto compare_within = [&](const kv::Compare& compare) {
    return compare.end ? range_within(compare.key, *compare.end, scope, keyspace)
                       : kv::scoped_part(compare.key, keyspace).starts_with(scope);
  };
  auto op_within = [&](const kv::Op& op) {
    switch (op.kind) {
      case kv::Op::Kind::erase_range:
      case kv::Op::Kind::range:
      case kv::Op::Kind::changes:
        return range_within(op.range.start, op.range.end, scope, keyspace);
      case kv::Op::Kind::transaction:
        return within(op.nested.at(0), scope, keyspace);
      case kv::Op::Kind::put:
      case kv::Op::Kind::erase:
      case kv::Op::Kind::get:
      case kv::Op::Kind::attach:
        return kv::scoped_part(op.key, keyspace).starts_with(scope);
    }
    return false;
  };
  return std::ranges::all_of(transaction.compares, compare_within) &&
         std::ranges::all_of(transaction.then, op_within) &&
         std::ranges::all_of(transaction.otherwise, op_within);
}

Result<bool> within(const kv::Command& command, BytesView scope) {
  return command.kind == kv::Command::Kind::write && within(command.transaction, scope, command.keyspace);
}

Result<bool> within(const Request& request, BytesView scope) {
  if (request.kind == RequestKind::get) {
    ASPEN_TRY(const kv::GetRequest get, kv::decode_get_request(BytesView(request.body)));
    return kv::scoped_part(get.key, request.keyspace).starts_with(scope);
  }
  if (request.kind != RequestKind::range) return false;
  ASPEN_TRY(const kv::RangeRequest range, kv::decode_range_request(BytesView(request.body)));
  return range_within(range.start, range.end, scope, request.keyspace);
}

template <typename Asked>
Result<> check_permission(const Caller& caller, const Asked& asked) {
  const PermissionRow* row = std::ranges::find_if(kPermissions, [&](const PermissionRow& one) {
    return one.kind == PermissionRow::Kind(asked.kind) && one.keyspace == asked.keyspace;
  });
  const uint64_t kind = kv::encoded_kind(asked.kind, asked.keyspace);
  if (row == std::end(kPermissions))
    return fail(Code::PERMISSION_DENIED, "no ticket allows operation {}", kind);
  switch (row->permission) {
    case Permission::client:
      return {};
    case Permission::named_keys: {
      if (caller.scope.empty()) return {};
      ASPEN_TRY(const bool covered, within(asked, caller.scope));
      if (covered) return {};
      break;
    }
    case Permission::all_keys:
      if (caller.scope.empty()) return {};
      break;
    case Permission::membership:
      if ((caller.roles & crypto::kRoleMember) != 0 && caller.scope.empty()) return {};
      if (ASPEN_MUTANT("node-anybody-removes-members")) return {};
      return fail(
          Code::PERMISSION_DENIED,
          "joining, removing members and transferring leadership need a member's ticket without a prefix");
    case Permission::leader:
      return fail(Code::PERMISSION_DENIED, "only the leader proposes command {}", kind);
  }
  return std::unexpected(out_of_scope(caller.scope));
}

}  // namespace

Error out_of_scope(BytesView scope) {
  constexpr size_t kShown = 64;
  return Error(Code::PERMISSION_DENIED,
               fmt::format("the caller's ticket is for keys that begin with {}", quoted(scope, kShown)));
}

bool range_within(BytesView start, BytesView end, BytesView scope, kv::Keyspace keyspace) {
  if (scope.empty()) return true;
  const BytesView area = start.substr(0, keyspace == kv::Keyspace::system ? 1 : 0);
  const Bytes first = Bytes(area).append(scope);
  const Bytes last = prefix_end(first);
  return start >= first && (last.empty() || (!end.empty() && end <= last));
}

Result<> authorize(const Caller& caller, const Request& request) {
  return check_permission(caller, request);
}

Result<> authorize(const Caller& caller, const kv::Command& command) {
  return check_permission(caller, command);
}

}  // namespace aspen::node
