// Which backups of a repository belong together.
//
// Each founding and each restore of a cluster begins a history. The network's id does not tell them apart: a
// cluster that is formed again from its secret has the same one, and none of the data.
#pragma once

#include "layers/offsite/formats.hpp"

namespace offsite {

using Lineages = std::map<string, Lineage>;  // by the backups' ids

// The history of each backup, by its id. A backup that records none belongs to the history that its cluster
// got in an upgrade. Otherwise its network's id stands for its history.
std::map<string, string> assign_histories(const Lineages& backups);

// The history from which that of `child` was restored. Empty if the repository does not show one.
string parent_of(const Lineages& backups, const Lineage& child);

// The ids of each history's backups, oldest first.
std::map<string, aspen::Strings> group_by_history(const Lineages& backups);

// Whether the newest backup's history descends from all others. A history that went on after its child had
// begun, as production does beside a rehearsal, was not succeeded by that child. Requires: a backup.
bool newest_succeeds_all(const Lineages& backups);

// As tables and messages show it.
inline constexpr size_t kShortHistoryBytes = 8;
inline string short_history(const string& history) {
  return history.substr(0, kShortHistoryBytes);
}

}  // namespace offsite
