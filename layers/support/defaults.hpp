// The defaults of the running command. A plug-in's method asks its node instead, with aspen_node_default.
#pragma once

#include "tools/support/command_defaults.h"

namespace layers {

using aspen::tools::has_default;
using aspen::tools::release_hint;

}  // namespace layers
