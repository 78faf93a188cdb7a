// Runs plug-ins (aspen_plugin.h) for a node, and stops them before it closes.
//
// A plug-in's aspen_node_t points to the NodeHandle without owning it. So there is no cycle: the program's
// last reference still ends the node, and the handle's destructor stops the plug-ins while its members work.
#pragma once

#include "capi/op.h"

namespace aspen::capi {

// Call it when the node has opened, before its first operation.
void enable_plugins(NodeHandle& handle);

// Stops the node's plug-ins and refuses further ones; `then` gets the first failure. It runs inside this call
// if the node has never had a plug-in, and otherwise on any thread.
void stop_plugins(NodeHandle& handle, std::function<void(Result<>)> then);

}  // namespace aspen::capi
