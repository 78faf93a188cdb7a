// Members that are likely to fail together (docs/operating/placement.md, "Failure domains").
#pragma once

#include "core/modules/mesh/mesh.h"

namespace aspen::mesh {

// "zone=NAME", or else the host's name. Empty if unknown: the peer then is a domain of its own.
std::string failure_domain(const Peer& peer);

}  // namespace aspen::mesh
