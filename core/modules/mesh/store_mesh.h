// The mesh as the modules of a named store see it: every peer, but only the offers made in that store. In
// the node's record these are wrapped in offers of the kind `in_store`, which all other modules ignore.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"

namespace aspen::mesh {

// `shared` outlives it. Stopping it withdraws its offers.
std::unique_ptr<Mesh> make_store_mesh(Mesh& shared, std::string store);
// The named stores in which the peer offers to host daemons or actors.
std::set<std::string> stores_hosted_by(const Peer& peer);

}  // namespace aspen::mesh
