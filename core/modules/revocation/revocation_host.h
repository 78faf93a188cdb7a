// Gives the revocation and admin modules access to their engine.
#pragma once

#include "core/modules/revocation/host.h"

namespace aspen::node {

class Engine;

// `engine` outlives it.
std::unique_ptr<revocation::Host> make_revocation_host(Engine& engine);

}  // namespace aspen::node
