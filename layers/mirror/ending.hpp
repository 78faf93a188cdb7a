// Ends a mirror, so that its data becomes this cluster's own.
//
// A promotion first marks the definition, which fences the runner, and deletes it last. Every step in between
// can be repeated, so an interrupted promotion is finished by another.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

// These return the methods' replies.
Json promote_mirror(const Catalog& catalog, const string& name, bool force);
Json remove_mirror(const Catalog& catalog, const string& name);

// Applies the table of expiries.hpp to the pins, and to the keys that are unchanged since the definition's
// revision. Returns how many keys and pins have an expiry.
uint64_t start_expiries(const Catalog& catalog, const Definition& definition, Strings& warnings);

}  // namespace mirror
