// Which log a node's consumers took their offsets from.
//
// A consumer reads at a cursor and saves offsets by the log's name, which may belong to a new log by then. So
// the node remembers, for each cursor, the log in which it last began to read there.
//
// Invariants: at most kReadersMax cursors; the least recently used one is forgotten.
// Thread safety: none; the engine thread.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "core/modules/eventlog/limits.h"

namespace aspen::eventlog {

class CursorOrigins {
 public:
  void note(const std::string& log, const std::string& cursor, uint64_t log_id) {
    origins_[{log, cursor}] = {log_id, ++uses_};
    if (origins_.size() > kReadersMax)
      origins_.erase(std::ranges::min_element(origins_, {}, [](const auto& one) { return one.second.used; }));
  }

  // The log's id, or 0 if it is unknown.
  uint64_t find(const std::string& log, const std::string& cursor) {
    const auto found = origins_.find({log, cursor});
    if (found == origins_.end()) return 0;
    found->second.used = ++uses_;
    return found->second.log_id;
  }

 private:
  struct Origin {
    uint64_t log_id = 0;
    uint64_t used = 0;
  };

  std::map<std::pair<std::string, std::string>, Origin> origins_;
  uint64_t uses_ = 0;
};

}  // namespace aspen::eventlog
