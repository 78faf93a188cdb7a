// Deletes old backups, and the objects that nothing needs. See rules 4 to 6 in repository.hpp.
#pragma once

#include "layers/offsite/repository.hpp"
#include "layers/offsite/retention.hpp"

namespace offsite {

// The policy applies to each history by itself, so an empty replacement cannot push out a lost cluster's
// backups. Without `own_backup` and `history`, all histories are pruned.
struct PrunePlan {
  Policy policy;
  string own_backup{};           // only the history of the backup with this id
  string history{};              // only the history that begins with this
  bool deletes_history = false;  // all backups of `history`
};

struct Pruned {
  uint64_t backups = 0;
  uint64_t bytes = 0;
  size_t histories = 0;      // to which the policy was applied
  std::set<string> damaged;  // the backups that use a pack in which this pruning has read damage
};

Pruned prune(Repository& repository, const PrunePlan& plan);

}  // namespace offsite
