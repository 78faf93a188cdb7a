// A member's answers to operators: the listing of groups, and changes of their pins.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/placement/cluster.h"

namespace aspen::placement {

// Errors: those of Placement::list and Placement::move.
rt::Task<Result<Reply>> list_groups(rt::Cx& cx, Cluster& cluster, module::Caller caller, List request);
rt::Task<Result<Reply>> change_pins(rt::Cx& cx, Cluster& cluster, module::Caller caller, Pin request);
// As replicas::Placer's.
rt::Task<Result<std::vector<kv::Op>>> pass_pins(rt::Cx& cx, Cluster& cluster, Bytes key,
                                                std::pair<raft::GroupId, raft::GroupId> groups);

}  // namespace aspen::placement
