#include "layers/offsite/histories.hpp"

#include <set>

namespace offsite {

string parent_of(const Lineages& backups, const Lineage& child) {
  if (child.history.empty() || !child.parent_history.empty() || child.history_since != 0)
    return child.parent_history;
  // It was restored from a backup that records no history.
  std::set<string> candidates;
  for (const auto& [id, history] : assign_histories(backups)) {
    if (backups.at(id).history.empty()) candidates.insert(history);
  }
  return candidates.size() == 1 ? *candidates.begin() : "";
}

std::map<string, string> assign_histories(const Lineages& backups) {
  std::map<string, uint64_t> last_revisions;  // of the newest backup without a history, by network
  for (const auto& [id, backup] : backups) {
    if (backup.history.empty()) last_revisions[backup.network_id] = backup.revision;
  }
  std::map<string, const Lineage*> upgraded;  // by network
  for (const auto& [id, backup] : backups) {
    const auto last = last_revisions.find(backup.network_id);
    if (!backup.history.empty() && last != last_revisions.end() && last->second <= backup.history_since)
      upgraded.try_emplace(backup.network_id, &backup);
  }
  std::map<string, string> histories;
  for (const auto& [id, backup] : backups) {
    const auto heir = upgraded.find(backup.network_id);
    if (!backup.history.empty()) {
      histories[id] = backup.history;
    } else if (heir != upgraded.end() && backup.revision <= heir->second->history_since) {
      histories[id] = heir->second->history;
    } else {
      histories[id] = backup.network_id;
    }
  }
  return histories;
}

std::map<string, aspen::Strings> group_by_history(const Lineages& backups) {
  std::map<string, aspen::Strings> groups;
  for (const auto& [id, history] : assign_histories(backups)) groups[history].push_back(id);
  return groups;
}

bool newest_succeeds_all(const Lineages& backups) {
  std::map<string, aspen::Strings> others = group_by_history(backups);
  for (string history = assign_histories(backups).rbegin()->second;;) {
    const aspen::Strings ids = std::move(others.extract(history).mapped());
    history = parent_of(backups, backups.at(ids.back()));
    if (!others.contains(history) || others.at(history).back() > ids.front()) return others.empty();
  }
}

}  // namespace offsite
