// Adds, changes and removes mirrors, and makes the tickets for them. Requests are those of the methods.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

void add_mirror(const Catalog& catalog, const Json& request);
void resume_mirror(const Catalog& catalog, const Json& request);
// Keeps the data, which becomes ordinary.
void remove_mirror(const Catalog& catalog, const string& name);
string make_ticket(const Catalog& catalog, const Json& request);
// In lower case. Throws kInvalidArgument unless it is a cluster's id.
string cluster_id(string id);

}  // namespace mirror
