// A supervisor or a group, as stored in Area::daemon_group; see docs/reference/wire.md.
#pragma once

#include "core/actor/supervision.h"
#include "core/module/job_rights.h"
#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/modules/fleet/job_records.h"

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

// A supervisor that is the child of another.
struct NestedSpec {
  actor::SupervisionOptions options = {};

  static void fields(auto& self, auto& field) {
    field("strategy", self.options.strategy, {.max = std::to_underlying(actor::Strategy::rest_for_one)});
    field("restarts_max", self.options.restarts_max);
    field("period", self.options.period);
    field("backoff", self.options.backoff.first);
    field("backoff_max", self.options.backoff.max);
  }
};

// A child on any level; see tree.h.
struct TreeNode {
  uint64_t key = 0;     // never used twice in a tree; siblings start in this order
  uint64_t parent = 0;  // 0: the root
  std::string id = {};  // as MemberSpec::id
  DurationNs shutdown = 0;
  bool removing = false;
  std::optional<NestedSpec> nested = {};  // none: it is a daemon

  static void fields(auto& self, auto& field) {
    field("key", self.key, {.min = 1});
    field("parent", self.parent);
    field("id", self.id, kPolicyName);
    field("shutdown", self.shutdown);
    field("removing", self.removing);
    field("nested", self.nested);
  }
};

struct Tree {
  uint64_t last_key = 0;
  std::string spread = {};  // for further children
  std::vector<TreeNode> nodes = {};

  static void fields(auto& self, auto& field) {
    field("last_key", self.last_key, {.max = INT64_MAX});
    field("spread", self.spread, kPolicyName);
    field("nodes", self.nodes, {.count = kMembersMax});
  }
};

// What each start of a child that is a job submits.
struct JobChild {
  std::string id;  // as MemberSpec::id
  Bytes payload = {};
  bool json = false;
  uint32_t attempts_max = 1;
  DurationNs attempt_timeout = 0;

  bool operator==(const JobChild&) const = default;
  static void fields(auto& self, auto& field) {
    field("id", self.id, kPolicyName);
    field("payload", self.payload, {.max = kChildPayloadBytesMax});
    field("json", self.json);
    field("attempts_max", self.attempts_max, {.min = 1});
    field("attempt_timeout", self.attempt_timeout);
  }
};

// Further settings of a child, if it has any. They come from the program that added it.
struct ChildTerms {
  std::string id;                             // as MemberSpec::id
  bool counts_losses = false;                 // the loss of its job's worker counts as a restart
  bool is_forgotten = false;                  // once it has ended for good
  std::optional<module::Rights> rights = {};  // of its jobs
  bool inherits = false;                      // those are not stated

  bool operator==(const ChildTerms&) const = default;
  static void fields(auto& self, auto& field) {
    field("id", self.id, kPolicyName);
    field("counts_losses", self.counts_losses);
    field("is_forgotten", self.is_forgotten);
    field("rights", self.rights);
    field("inherits", self.inherits);
  }
};

struct GroupSpec {
  static constexpr uint64_t kKind = 22;
  GroupKind type = GroupKind::supervisor;
  actor::SupervisionOptions options = {};
  bool is_volatile = false;
  uint32_t standbys = 0;
  std::vector<MemberSpec> members = {};
  std::string failure = {};                          // why the supervisor gave up
  codec::Added<Tree> tree = {};                      // from cluster version 4
  codec::Added<std::vector<JobChild>> jobs = {};     // from cluster version 6
  codec::Added<std::vector<ChildTerms>> terms = {};  // from cluster version 7

  ChildTerms terms_of(const std::string& id) const;
  // Requires: it has a tree.
  void set_terms(ChildTerms child);
  // Null if that member is a daemon.
  const JobChild* job_of(size_t member) const;
  // PERMISSION_DENIED unless that ticket may submit each of its jobs.
  Result<> check_jobs(const crypto::Membership& ticket) const;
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
    field("tree", self.tree);
    field("jobs", self.jobs, {.count = kMembersMax});
    field("terms", self.terms, {.count = kMembersMax});
  }
};

using FleetRow = std::variant<NodeRule, Freeze, GroupSpec, KindOffer, VersionGuard>;

// A group with its members' records, which are read after it.
struct Group {
  std::string name;
  GroupSpec spec = {};
  uint64_t life = 0;
  uint64_t revision = 0;
  std::vector<Stored> members = {};
  std::optional<Authority> authority = {};
  std::function<void(Edit&)> on_creation = {};  // adds to the transaction that stores it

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
