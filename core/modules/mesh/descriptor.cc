#include "core/module/store_host.h"
#include "core/modules/mesh/limits.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/mesh/store_mesh.h"

namespace aspen::mesh {
namespace {

constexpr module::Metric kMetrics[] = {
    {"mesh_alive", "Peers that answer probes, including this node."},
    {"mesh_suspect", "Peers that missed a probe."},
    {"mesh_failed", "Peers that stopped answering."},
    {"mesh_left", "Peers that recently left in order."},
    {"mesh_slowdown", "By how much this node stretches the mesh's times under overload, from 1 to 8."},
    {"mesh_dials_total", "Dials that the mesh has asked for."},
    {"mesh_records_replayed_total", "Peer records that were older than the known one."},
    {"mesh_records_refused_total", "Peer records that were invalid or over a limit."},
};

constexpr module::Limit kLimits[] = {
    {"peers",
     "nodes in the mesh",
     "share one node in each process, or raise mesh_nodes in ASPEN_LIMITS",
     0,
     "alive",
     {},
     peers_max},
};

module::Made make_module(const module::Wiring& wiring) {
  if (wiring.context.named != nullptr)
    return make_store_mesh(module::shared_modules(wiring).get<Mesh>(), wiring.context.named->name);
  const node::NodeOptions& options = wiring.node.options();
  const bool wants_to_be_found = !options.tags.empty() || !options.capabilities.empty() ||
                                 options.network.relay || !options.listen.empty() ||
                                 !options.advertise.empty();
  Options described{options.tags, wants_to_be_found, wiring.node.is_member(), options.capabilities};
  if (!options.hardware.empty())
    described.capabilities.insert(described.capabilities.begin(), options.hardware);
  return Mesh::make(wiring.context, described);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "mesh", .make = make_module, .metrics = kMetrics, .limits = kLimits, .per_store = true};

}  // namespace aspen::mesh
