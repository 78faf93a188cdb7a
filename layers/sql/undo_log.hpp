// Keeps a revision readable after the store has compacted it, for a query that runs long.
//
// A thread watches everything that the query may read, and records the first change of each key with what it
// replaced. A later state of the store, with those changes undone, is the revision.
//
// Thread safety: full.
#pragma once

#include <condition_variable>

#include "layers/sql/value.hpp"

namespace sql {

class UndoLog {
 public:
  using Entries = std::map<std::string, std::optional<aspen::Entry>>;  // nothing: the key was absent

  // It starts to watch only after a while, so a short query costs the cluster nothing.
  UndoLog(aspen::Node node, Strings prefixes, uint64_t revision, uint64_t bytes_max);

  const uint64_t revision;

  // A revision up to which all changes are recorded. Throws kCompacted with the cause if recording has
  // failed.
  uint64_t complete_to() const;
  // Replaces the entries of a later state, of the keys from `start` to before `end`, by those of the
  // revision.
  void undo(const std::string& start, const std::string& end, Entries& entries) const;

 private:
  void watch(const std::stop_token& stop);
  void record(aspen::WatchEvent event);

  const aspen::Node node_;
  const Strings prefixes_;
  const uint64_t bytes_max_;
  mutable std::mutex mutex_;
  Entries before_;
  uint64_t bytes_ = 0;
  uint64_t complete_to_;
  std::string failure_;
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace sql
