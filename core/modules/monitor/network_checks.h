// The checks of `aspen doctor` for sockets and forwarding. Pure functions of the nodes' metrics.
#pragma once

#include "core/module/module.h"
#include "core/modules/monitor/types.h"

namespace aspen::monitor {

// "socket buffers" and "forwarding", if there is anything to say.
std::vector<module::Diagnosis> diagnose_network(const std::vector<Sample>& samples);

}  // namespace aspen::monitor
