// Plugs the coordination objects into the store's state machine.
#pragma once

#include "core/kv/extension.h"
#include "core/module/schema.h"

namespace aspen::coord {

// `schema` outlives it, and is first read when a step is.
std::unique_ptr<kv::Extension> make_extension(const module::Schema& schema);

}  // namespace aspen::coord
