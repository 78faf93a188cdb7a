// Which backups are pruned together when the default `backup_histories` is off.
#pragma once

#include "layers/offsite/histories.hpp"

namespace offsite::legacy {

// As assign_histories, but all backups have one history. With `own_backup`, only the histories from which its
// cluster was restored with the same tickets are merged with its own. So an empty replacement stays apart.
inline std::map<string, string> merged_histories(const Lineages& backups, const string& own_backup) {
  std::map<string, string> names = assign_histories(backups);
  if (!backups.contains(own_backup)) {
    for (auto& [id, history] : names) history.clear();
    return names;
  }
  const string own = names.at(own_backup), network = backups.at(own_backup).network_id;
  for (const Lineage* child = &backups.at(own_backup); child != nullptr;) {
    const string parent = parent_of(backups, *std::exchange(child, nullptr));
    for (auto& [id, history] : names) {
      if (history != parent || history == own || backups.at(id).network_id != network) continue;
      history = own;
      child = &backups.at(id);
    }
  }
  return names;
}

}  // namespace offsite::legacy
