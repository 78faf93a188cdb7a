#include "core/modules/mesh/limits.h"

#include <algorithm>

#include "core/base/limit_settings.h"

namespace aspen::mesh {

size_t peers_max() {
  return limit_setting(LimitSetting::mesh_nodes, kPeersMax);
}

size_t catalog_bytes_max() {
  return kCatalogBytesMax / kPeersMax * std::max(peers_max(), kPeersMax);
}

}  // namespace aspen::mesh
