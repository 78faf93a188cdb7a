// Gives discovery what it needs of an engine.
#pragma once

#include "core/modules/discovery/discovery.h"

namespace aspen::node {

class Engine;
struct NodeOptions;

discovery::Host make_discovery_host(Engine& engine, rt::Loop* loop, const NodeOptions& options);

}  // namespace aspen::node
