// Gives the revocation and admin modules access to their engine.
#pragma once

#include "core/modules/revocation/host.h"

namespace aspen::module {
class Host;
}

namespace aspen::node {

// `engine` outlives it.
std::unique_ptr<revocation::Host> make_revocation_host(module::Host& node);

}  // namespace aspen::node
