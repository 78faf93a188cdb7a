// Adds and changes mirrors, and makes the tickets for them. Requests are those of the methods.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

void add_mirror(const Catalog& catalog, const Json& request);
void resume_mirror(const Catalog& catalog, const Json& request);
void protect(const Catalog& catalog, const Definition& definition, bool on);
void delete_rows(const Catalog& catalog, const string& prefix);
string make_ticket(const Catalog& catalog, const Json& request);
// In lower case. Throws kInvalidArgument unless it is a cluster's id.
string cluster_id(string id);

}  // namespace mirror
