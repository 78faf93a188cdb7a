// The layer that mirrored keys belong to. A layer refuses a prefix that has keys but no PREFIX.plugin, and
// that key is outside a mirror of one volume, vault or zone. So a beat carries it, as `owner`.
#pragma once

#include "layers/mirror/pull.hpp"

namespace mirror {

// {prefix, mark} of the nearest layer above the subject's keys, or null.
Json find_owner(const Catalog& catalog, const Subject& subject);
// Writes the mark if the copy is under the same prefix. Returns why the layer cannot use the copy, or
// nothing.
string claim_for_owner(const Term& term, const Json& owner);

}  // namespace mirror
