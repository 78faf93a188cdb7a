// What is left of each group's log in a journal that may be damaged, and a log that opens in its place.
//
// Such a log may differ from the one that was written, so this is only for a group's sole voter.
//
// Thread safety: none. Blocks, and holds all entries in memory.
#pragma once

#include "core/raft/log_journal.h"

namespace aspen::raft {

struct SalvagedLog {
  PeerId peer = kNobody;
  HardState hard_state;
  std::optional<SnapshotMeta> start;
  std::map<Index, EntryPtr> entries;  // after the start, with gaps

  Index last_index() const;
  bool is_whole() const { return start && last_index() == start->index + entries.size(); }
  // The latest one; it has no members if none is left.
  Config config() const;
  // The first and the last index of each gap after a state at `applied`.
  std::vector<std::pair<Index, Index>> gaps_after(Index applied) const;
  // Makes it whole. It then begins after `applied`, and has empty entries in its gaps.
  void continue_from(Index applied, Config config);
  // Requires: it is whole and has a peer, and `logs` lacks the group.
  Result<> write(LogJournal& logs, GroupId group) const;
};

struct SalvagedLogs {
  std::map<GroupId, SalvagedLog> groups;
  bool may_lack_ends = false;  // records are lost that no gap accounts for
};

// Errors: IO, UNSUPPORTED.
Result<SalvagedLogs> salvage_logs(journal::Directory& directory);

}  // namespace aspen::raft
