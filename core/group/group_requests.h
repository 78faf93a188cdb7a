// Answers what the members of a group ask of its leader: to join, to remove a member, to transfer leadership,
// and to propose a command. It serves the groups beside the default store's.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/groups.h"

namespace aspen::node {

using GroupResponder = std::move_only_function<void(Response)>;

// The group that the request is about: kStoreGroup for all but those four kinds and digests. Errors:
// PROTOCOL.
Result<raft::GroupId> group_of(const Request& request);

// Responds once, at the latest when the group closes. Requires: the caller is authorized, and group_of()
// has named another group than the default store's.
void serve_group_request(Groups& groups, const NodeId& caller, const Request& request,
                         GroupResponder respond);

}  // namespace aspen::node
