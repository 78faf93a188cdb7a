// The checks of `aspen doctor` for what runs out with time. Pure functions of the nodes' metrics.
#pragma once

#include "core/module/schema.h"
#include "core/modules/monitor/types.h"

namespace aspen::monitor {

// "limits"; and "backlogs", "retention" and "client tickets" if there is anything to say.
// `own_expiry` is that of the asker's ticket, which another check covers.
std::vector<module::Diagnosis> diagnose_ageing(const module::Schema& schema,
                                               const std::vector<Sample>& samples, WallNs now,
                                               WallNs own_expiry);

}  // namespace aspen::monitor
