// Plugs the coordination objects into the store's state machine.
#pragma once

#include "core/kv/extension.h"

namespace aspen::coord {

const kv::Extension& extension();

}  // namespace aspen::coord
