// Checks the objects of the blobs that were moved to outside storage. A backup only names those.
#pragma once

#include "layers/offsite/claim.hpp"

namespace offsite {

struct Outside {
  uint64_t blobs = 0;  // that are pinned
  string problem;      // with its remedy; empty if each object is there, with the right size
};

// Keeps the claim alive meanwhile.
Outside check_outside(const aspen::Node& node, Claim& claim, const Stop& stop);

}  // namespace offsite
