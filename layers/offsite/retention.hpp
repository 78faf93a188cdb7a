// Which backups of one history are kept.
#pragma once

#include <set>

#include "layers/offsite/formats.hpp"

namespace offsite {

// A backup is kept if any rule keeps it.
struct Policy {
  bool keeps_all() const { return last == 0 && daily == 0 && weekly == 0 && monthly == 0; }

  uint64_t last = 0;
  // The newest backup of each of the last so many days, ISO weeks or months in UTC that have a backup.
  uint64_t daily = 0;
  uint64_t weekly = 0;
  uint64_t monthly = 0;
};

using Gap = std::pair<string, string>;  // the kind and the name of something that a backup lacks

// From a backup's manifest.
std::set<Gap> gaps_in(const Json& manifest);

struct Candidate {
  string id;
  bool usable = false;  // it has its packs and its outside objects; no other backup counts for a rule
  std::set<Gap> gaps{};
  std::optional<aspen::Strings> stores{};  // the named stores that it has, if that is known
};

// The ids of the backups that the policy keeps. For each gap of those, also the nearest earlier backup that
// has the object. So an object that was deleted stays for as long as a kept backup knows of it.
// Requires: the oldest backup comes first.
std::set<string> choose_kept(const std::vector<Candidate>& backups, const Policy& policy);

}  // namespace offsite
