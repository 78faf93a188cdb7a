// The list of a node's modules.
#pragma once

#include "core/module/module_set.h"

namespace aspen::node {

struct NodeOptions;

// `reopened`: the node has run on its directory before.
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, naming the option.
Result<> add_modules(module::ModuleSet& modules, const module::Context& context, const NodeOptions& options,
                     bool reopened);

}  // namespace aspen::node
