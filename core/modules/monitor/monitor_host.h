// Gives the monitor module its view of an engine.
#pragma once

#include "core/modules/monitor/host.h"

namespace aspen::node {

class Engine;

std::unique_ptr<monitor::Host> make_monitor_host(Engine& engine);

}  // namespace aspen::node
