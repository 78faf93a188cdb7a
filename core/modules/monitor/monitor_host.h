// Gives the monitor module its view of the node.
#pragma once

#include "core/modules/monitor/host.h"

namespace aspen::node {

std::unique_ptr<monitor::Host> make_monitor_host(module::Host& node);

}  // namespace aspen::node
