// Deletes old backups, and the objects that nothing needs. See rules 4 and 5 in repository.hpp.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

struct Pruned {
  uint64_t backups = 0;
  uint64_t bytes = 0;
};

// Keeps the newest `keep` backups that have all their packs, or all if it is 0. With a `network_id`, the
// backups of other clusters neither count nor are deleted: an empty replacement must not push out a lost
// cluster's.
Pruned prune(Repository& repository, uint64_t keep, const string& network_id);

}  // namespace offsite
