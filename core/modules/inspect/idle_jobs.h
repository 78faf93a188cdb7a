// Reads from the stores why awaited jobs are not running.
#pragma once

#include "core/module/module_set.h"
#include "core/modules/inspect/deadlocks.h"

namespace aspen::inspect {

// Leaves out what it may not read. `into` is valid also after a cancellation.
rt::Task<Result<>> read_idle_jobs(rt::Cx& cx, module::ModuleSet& modules, const Listings& listings,
                                  IdleJobs& into);

}  // namespace aspen::inspect
