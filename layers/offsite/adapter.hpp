// `aspen offsite serve`: storage as the RPC service that keeps blobs outside the cluster
// (docs/guides/blobs.md).
#pragma once

#include "layers/offsite/storage.hpp"

namespace offsite {

// Checks first that the storage answers. Requires: `storage` outlives the server.
aspen::Server serve_adapter(const aspen::Node& node, const string& name, Storage& storage);

}  // namespace offsite
