// What `aspen doctor` says about actors: dead letters, timers that raise, and work that waits for a host.
#pragma once

#include "core/modules/daemon/services.h"

namespace aspen::daemon {

// Looks at the first page of alarms under each prefix of this node's ticket, and adds at most 20 problems.
rt::Task<Result<>> find_actor_problems(rt::Cx& cx, Services& services,
                                       std::vector<module::Diagnosis::Problem>& problems);
// Sets the gauges `dead` and `blocked` from the member's own replica.
rt::Task<Result<>> count_actor_problems(rt::Cx& cx, Services& services, module::Counters& gauges);

}  // namespace aspen::daemon
