// For the commands that are about all stores, or that could be taken to be.
#pragma once

#include "tools/support/mesh_client.h"

namespace aspen::tools {

// Those that the ticket may use.
Result<std::vector<std::string>> named_stores(MeshClient& client);
// "a, b, c and 2 more"
std::string some_names(const std::vector<std::string>& names);
// After a listing of the default store: says on standard error that there are others.
void mention_named_stores(const Common& common, MeshClient& client);

}  // namespace aspen::tools
