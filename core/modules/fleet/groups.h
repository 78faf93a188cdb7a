// The caller's side of supervisors and groups.
//
// A group and its members' records are created, resized and stopped in one transaction, so a caller that
// fails leaves nothing half done. Forks are the exception: each is spawned with a copy of the state.
//
// Unless a `life` is 0, a group that has another one is refused.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/services.h"
#include "core/modules/fleet/tree.h"

namespace aspen::daemon {

// Gives a replica, fork or standby group `size` copies of its first member.
Result<> set_size(Group& group, uint32_t size);

Result<Group> sized_group(GroupKind type, const std::string& kind, const std::string& name, uint32_t size,
                          const GroupOptions& options);

class GroupClient {
 public:
  struct Member {
    std::string name;
    uint64_t life = kEndedLife;
  };

  explicit GroupClient(Services& services) : services_(services), store_(*services.node.store) {}

  // These wait until the new members run.
  rt::Task<Result<GroupInfo>> create(rt::Cx& cx, Group group);
  rt::Task<Result<GroupInfo>> fork(rt::Cx& cx, Group group, std::string parent, uint64_t parent_life);
  rt::Task<Result<GroupInfo>> resize(rt::Cx& cx, std::string name, uint32_t size, uint64_t life);

  // In children.cc. These wait until the children run, or are deleted.
  rt::Task<Result<GroupInfo>> add(rt::Cx& cx, std::string name, std::vector<std::string> children,
                                  std::vector<std::string> kinds, ChildOptions options);
  rt::Task<Result<>> remove(rt::Cx& cx, std::string name, std::string child, uint64_t life);
  // Before stop(): gives the children their shutdown times, as far as the deadline allows.
  rt::Task<void> wind_down(rt::Cx& cx, std::string name, uint64_t life);

  rt::Task<Result<Group>> read(rt::Cx& cx, std::string name, uint64_t life);
  // The same for `admin` too.
  rt::Task<Result<Group>> inspect(rt::Cx& cx, std::string name, uint64_t life);
  GroupInfo describe(const Group& group) const;
  // Without their members.
  rt::Task<Result<std::vector<Group>>> list(rt::Cx& cx, std::string after);
  rt::Task<Result<std::vector<MemberInfo>>> members(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<>> resume(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<>> stop(rt::Cx& cx, std::string name, uint64_t life);

  // The member for an event: the running ones in turn, or always the same one for a `key`.
  rt::Task<Result<Member>> route(rt::Cx& cx, std::string name, Bytes key, uint64_t life);
  void forget_route(const std::string& name);

 private:
  struct Route {
    uint64_t life = 0;  // of the group
    std::vector<Member> all = {};
    std::vector<Member> healthy = {};
    TimeNs expires_at = 0;
    uint64_t turn = 0;
  };

  // Adds the members from `first` on to `edit`.
  rt::Task<Result<>> add_members(rt::Cx& cx, Group& group, size_t first, Edit& edit);
  rt::Task<Result<>> store_new(rt::Cx& cx, Group& group);
  // For the members whose keys in the Layout are above `after`, up to `last`.
  rt::Task<Result<>> wait_started(rt::Cx& cx, std::string name, uint64_t life, uint64_t after,
                                  uint64_t last = UINT64_MAX);
  // A supervisor with a Tree, which `edit` is to store.
  rt::Task<Result<Group>> read_tree(rt::Cx& cx, std::string name, uint64_t life, Edit& edit);
  // False if no child is chosen.
  rt::Task<Result<bool>> remove_where(rt::Cx& cx, std::string name, uint64_t life,
                                      std::function<bool(const TreeNode&)> chosen);
  // Deletes the remaining rows of the members from `first` on, which were marked at `revision`.
  rt::Task<void> erase_members(rt::Cx& cx, const Group& group, size_t first, uint64_t revision);

  Services& services_;
  module::SystemStore& store_;
  std::map<std::string, Route> routes_;
};

}  // namespace aspen::daemon
