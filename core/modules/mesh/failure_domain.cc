#include "core/modules/mesh/failure_domain.h"

#include "core/modules/mesh/capabilities.h"
#include "core/modules/mesh/record.h"

namespace aspen::mesh {

std::string failure_domain(const Peer& peer) {
  for (const Capability& capability : peer.record.capabilities) {
    if (capability.name != "zone") continue;
    const std::vector<Scalar> values = values_of(capability);
    // A deployment's template leaves it empty where there are no zones.
    if (!values.empty() && values[0] != Scalar(std::string()))
      return std::visit([](const auto& one) { return fmt::format("zone={}", one); }, values[0]);
  }
  for (const std::string& tag : peer.record.tags) {
    if (tag.starts_with("zone=")) return tag;
  }
  return process_of(peer).host;
}

}  // namespace aspen::mesh
