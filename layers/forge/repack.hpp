// Keeps a repository's packs few, and drops unreachable objects, while pushes and clones continue.
#pragma once

#include "layers/forge/view.hpp"

namespace forge {

inline constexpr size_t kPacksBeforeMerge = 24;

// Merges the small packs if there are more than kPacksBeforeMerge. It drops no object, so pushes do not
// disturb it.
void merge_packs(const Repository& repository);
// Replaces all packs by what the refs reach. If a quota has no space for that copy, it replaces only the
// packs that hold unreachable objects.
void prune(const Repository& repository);

}  // namespace forge
