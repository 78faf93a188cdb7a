// Programs' own Raft groups, as objects that have copies: they are reported, backed up and restored.
//
// Only a program can open its group on a member, so a member that leaves is taken out, but not replaced. A
// row in the system keyspace lists each group's members, so that the group is missed when all of them are
// gone.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/hosting.h"
#include "core/modules/copies/limits.h"
#include "core/replicas/mover.h"

namespace aspen::copies {

// The value of a group's key in the system keyspace.
struct GroupRow {
  static constexpr uint64_t kKind = 1;
  uint64_t group = 0;
  std::vector<NodeId> voters = {};
  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("voters", self.voters, {.count = limits::kMembersMax});
  }
};

class ProgramGroups final : public module::Module, public replicas::Kind {
 public:
  ProgramGroups(const module::Context& context, const Hosting& hosting);

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> prepare_stop(rt::Cx& cx) override { return try_update_rows(cx); }
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override { return {}; }
  module::Custodian* custodian() override { return this; }
  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override;
  rt::Task<Result<>> restore(rt::Cx& cx, const module::BackupSource& source) override;

  // As Copies::forget_group.
  rt::Task<Result<>> forget(rt::Cx& cx, const replicas::Census& census, uint64_t group);
  // Lists the groups that this member has a part in. That is also done every kRegisterPeriod.
  rt::Task<Result<>> update_rows(rt::Cx& cx);
  // The same in a bounded time. A closing member calls it, or a group that it has just joined would go
  // unnoticed.
  rt::Task<Result<>> try_update_rows(rt::Cx& cx);
  // This member has left the group. If others remain, they list it again. A failure is retried in the
  // background.
  rt::Task<Result<>> unlist(rt::Cx& cx, uint64_t group);

 private:
  class Departures;

  rt::Task<Result<std::vector<replicas::Entry>>> list(rt::Cx& cx, bool stale) override;
  bool owns(raft::GroupId group) const override { return node::is_program_group(group); }
  std::vector<replicas::Fault> faults() const override;
  uint64_t size_of(node::Group& group) override;
  void leave_until(const NodeId& node, TimeNs until) override;
  std::unique_ptr<module::Capture> capture(uint64_t group) override;

  rt::Task<Result<>> drop_leaving(rt::Cx& cx);
  rt::Lane& lane();

  const module::Context context_;
  const Hosting hosting_;
  replicas::Catalog listed_;
  std::optional<rt::Region> tasks_;
  std::set<uint64_t> left_;  // whose rows are still to be erased
  TimeNs leaving_until_ = 0;
  rt::Notify leaving_;
  std::map<uint64_t, std::shared_ptr<Departures>> departures_;  // by group, while a member is leaving
  std::unique_ptr<rt::Lane> lane_;
};

}  // namespace aspen::copies
