// The metrics of named stores (docs/operating/monitoring.md).
//
// What a node runs in a named store counts in its usual metrics, with names as NAME@store=S. What a store
// holds is reported by its leader, as metrics of this module with names as STORE/NAME.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/stores/host.h"

namespace aspen::stores {

using CountersByModule = std::map<std::string, module::Counters>;

// Adds what this node's program does in the store.
void add_usage(Access& access, CountersByModule& into);
// Adds the counters of the hooks that this member's replicas run.
void add_hooks(Host& host, CountersByModule& into);
// Adds only the counters without a label, which must not fall when the store is closed.
void add_totals(Access& access, CountersByModule& into);
// The queues, job kinds, daemons with problems and objects' bytes of the stores that this member leads.
rt::Task<module::Counters> measure_led_stores(rt::Cx& cx, Host& host, DurationNs patience);

}  // namespace aspen::stores
