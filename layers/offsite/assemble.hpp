// Downloads a file of a backup from its packs.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

// Every block is authenticated. Throws kCorrupt if a pack is missing or damaged.
string assemble(const Repository& repository, const Recipe& recipe, const File& file);

}  // namespace offsite
