// Makes and applies the ChildTerms of a supervisor's children.
#pragma once

#include "core/modules/fleet/group_spec.h"

namespace aspen::daemon {

// `json` is an object with up to three lists: allow, secrets and paths. Errors: INVALID_ARGUMENT.
Result<> state_rights(GroupSpec& spec, const std::string& child, const std::string& json);
// For the members from `first` on, by this node's ticket and defaults. Before cluster version 7, those
// defaults have no effect. Errors: those of module::require_rights; UNSUPPORTED.
rt::Task<Result<>> add_terms(rt::Cx& cx, const module::Context& node, Group& group, size_t first);
// The keys of the children that have ended, and are to be forgotten.
std::set<uint64_t> forgettable(const Group& group);

}  // namespace aspen::daemon
