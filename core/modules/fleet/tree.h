// The children of a supervisor as a tree: how they are specified, checked, looked up and removed.
//
// A whole tree is one row with one controller, so no failure can separate a supervisor from its parent. Its
// daemons are the group's members, in the order of their nodes. A group without a Tree is one level.
//
// Thread safety: none. Sans-I/O.
#pragma once

#include "core/modules/fleet/fleet.h"
#include "core/modules/fleet/group_spec.h"

namespace aspen::daemon {

inline constexpr actor::SupervisionOptions kSupervisorDefaults{
    .restarts_max = 5, .period = 60 * kSecond, .backoff = {100 * kMillisecond, 10 * kSecond}};

struct Slot {
  TreeNode node;
  std::string name;             // in full
  std::vector<size_t> members;  // the daemon's index, or those of all daemons below the supervisor
};
using Layout = std::map<uint64_t, Slot>;  // by key

// Requires: group.check() passes.
Layout layout_of(const Group& group);
DurationNs shutdown_time(const Group& group, size_t member);
// Whether something runs the member, which could shut it down in order.
bool can_be_asked(const Stored& member);
bool any_alive(const Group& group, const Slot& slot);
// For Group::check().
Result<> check_tree(const Group& group);
Result<> check_supervision(const actor::SupervisionOptions& options);

// It has a Tree only if it needs one, so that earlier releases can run the others.
Result<GroupSpec> supervisor_spec(const std::vector<std::string>& children,
                                  const std::vector<std::string>& kinds, const SupervisorOptions& given);
// Gives a supervisor a Tree, unless it has one. Requires: group.check() passes.
void make_tree(Group& group);
// Requires: it has a Tree.
Result<> append_children(GroupSpec& spec, const std::vector<std::string>& children,
                         const std::vector<std::string>& kinds, ChildOptions given);
// Deletes the children that are being removed and are down. False if there are none.
bool drop_removed(const Group& group, Edit& edit);

}  // namespace aspen::daemon
