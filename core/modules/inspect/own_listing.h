// Makes the listing of this node.
#pragma once

#include "core/module/wiring.h"
#include "core/modules/inspect/protocol.h"

namespace aspen::inspect {

// The operations, handlers and holds in all stores.
module::Activities gather(module::Host& node);
// The oldest first, within the limits.
std::vector<Entry> to_entries(module::Activities all, TimeNs now, DurationNs age_min);
std::vector<Entry> engine_entries(rt::Executor& executor);

}  // namespace aspen::inspect
