// Turns the limits that modules declare (module::Limit) into metrics.
#pragma once

#include "core/module/schema.h"
#include "core/module/system_store.h"

namespace aspen::monitor {

// The use of the limits on an area's rows, as far as a replica tells it within `patience`.
rt::Task<module::Counters> count_limited_rows(rt::Cx& cx, const module::Schema& schema,
                                              module::SystemStore& store, DurationNs patience);
// Replaces what module::note_use has recorded, in any store, by limit_used_percent and
// monitor_fullest_percent.
void gather_limit_use(const module::Schema& schema, std::map<std::string, module::Counters>& modules);

}  // namespace aspen::monitor
