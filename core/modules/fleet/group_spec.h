// A supervisor or a group, as stored in Area::daemon_group; see docs/wire.md.
#pragma once

#include "core/actor/supervision.h"
#include "core/modules/daemon/placement/placement.h"

namespace aspen::daemon {

struct MemberSpec {
  std::string id;  // the daemon is GROUP/ID; empty: it has the group's name
  std::string kind;
  actor::Restart restart = actor::Restart::permanent;
  Placement placement = {};

  static void fields(auto& self, auto& field) {
    field("id", self.id, kPolicyName);
    field("daemon_kind", self.kind, kPolicyName);
    field("restart", self.restart, {.max = std::to_underlying(actor::Restart::temporary)});
    field("placement", self.placement);
  }
};

struct GroupSpec {
  static constexpr uint64_t kKind = 22;
  GroupKind type = GroupKind::supervisor;
  actor::SupervisionOptions options = {};
  bool is_volatile = false;
  uint32_t standbys = 0;
  std::vector<MemberSpec> members = {};
  std::string failure = {};  // why the supervisor gave up

  static void fields(auto& self, auto& field) {
    field("type", self.type, {.max = std::to_underlying(GroupKind::standby)});
    field("strategy", self.options.strategy, {.max = std::to_underlying(actor::Strategy::rest_for_one)});
    field("restarts_max", self.options.restarts_max);
    field("period", self.options.period);
    field("backoff", self.options.backoff.first);
    field("backoff_max", self.options.backoff.max);
    field("is_volatile", self.is_volatile);
    field("standbys", self.standbys, {.max = kStandbysMax});
    field("members", self.members, {.count = kMembersMax});
    field("failure", self.failure, kReasonField);
  }
};

using FleetRow = std::variant<NodeRule, Freeze, GroupSpec, KindOffer>;

// A group with its members' records, which are read after it.
struct Group {
  std::string name;
  GroupSpec spec = {};
  uint64_t life = 0;
  uint64_t revision = 0;
  std::vector<Stored> members = {};
  std::optional<Authority> authority = {};

  Bytes key() const { return module::system_key(module::Area::daemon_group, name); }
  std::string member_name(size_t index) const;
  // False if the member is gone, even if another daemon has its name.
  bool has(size_t index) const {
    return members[index].exists() && members[index].record.policy.group == name;
  }
  bool is_revoked(const module::Authors& authors) const {
    return authority && authority->is_revoked(authors);
  }
  Record new_record(size_t index) const;
  GroupInfo info() const;
  Result<> check() const;
};

// `group "name"`, for messages.
std::string group_label(std::string_view name);
Result<Group> parse_group(std::string name, const kv::Record& row);
rt::Task<Result<>> read_authority(rt::Cx& cx, module::SystemStore& store, Group& group);
// Errors: NOT_FOUND.
rt::Task<Result<Group>> read_group(rt::Cx& cx, module::SystemStore& store, std::string name);
rt::Task<Result<>> read_members(rt::Cx& cx, module::SystemStore& store, Group& group);

}  // namespace aspen::daemon
