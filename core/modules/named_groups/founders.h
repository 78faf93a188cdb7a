// Lets the nodes of a named group agree on who founds it, so that there are never two.
//
// The default store has a row for each group, under an id that only the holders of its key can compute.
// Members keep the rows for all tickets. The first node that asks is the founder. It may begin the group
// until some node has had a part in it. The last node that leaves the group erases the row.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/wiring.h"
#include "core/modules/named_groups/protocol.h"

namespace aspen::named_groups {

// A member's part.
rt::Task<Result<Founder>> serve_founding(rt::Cx& cx, module::SystemStore& store, NodeId caller,
                                         Founding request);
// Asks until a member answers. If all run an earlier release, every node is the founder.
rt::Task<Result<Founder>> ask_about_founding(rt::Cx& cx, const module::Context& context,
                                             const module::Host& node, Founding request);

}  // namespace aspen::named_groups
