// Begins a new history in a store that has been restored.
//
// Two restores know nothing of each other, and share only the clock. So the first revision is on a line that
// rises with the time, faster than a store is written. In a named store it is the lowest such line that was a
// whole leap above the backup. Lease ids, fencing tokens and the ids of jobs and items all follow the
// revision.
#pragma once

#include "core/backup/backup_manifest.h"
#include "core/base/defaults.h"
#include "core/kv_service/named_store.h"

namespace aspen::kv {
class StateMachine;
}

namespace aspen::node {

struct RevisionRange {
  uint64_t first = 0;
  uint64_t size = 0;
  uint64_t leap = 0;  // between its lines
};
inline constexpr RevisionRange kDefaultStoreRange{0, kNamedRevisionsBegin, kRestoreLeap};

// A restore raises a named store's revision by this much, so 64 of them stay within its range.
inline constexpr uint64_t kStoreRestoreLeap = uint64_t{1} << 36;
inline RevisionRange range_of_store(uint64_t id) {
  return {first_revision_of_store(id), kNamedRevisionsApart, kStoreRestoreLeap};
}

// A restored cluster numbers its new stores from here. A lost one may have had stores of their names, so they
// begin as if they were restored.
inline constexpr uint64_t kStoreIdsAfterRestore = uint64_t{1} << 19;

uint64_t restored_revision(const RevisionRange& range, uint64_t saved, const module::Gap& gap);

// Whether a member with these defaults lets the numbers leap in what it restores.
bool numbers_leap(Defaults defaults);

// A sole member at cluster version 1 cannot store a row, so a founding's id follows from its first member.
module::History founded_history(const NodeId& network, const NodeId& first_member, uint64_t revision);

// Retention must not run before the version that makes it wait. Requires: as StateMachine::amend. Blocks.
Result<> raise_restored(kv::StateMachine& machine, bool is_held);

// `saved` is the backup's revision. Without `leaps`, ids and sequences go on from their values in the backup.
// Requires: as StateMachine::amend, and the system keyspace. Blocks.
Result<> begin_history(kv::StateMachine& machine, std::string id, uint64_t saved, const module::Gap& gap,
                       bool leaps = true);
// The same for a store that has lost writes. It also ends what running programs had claimed, because their
// memory is ahead of the store.
Result<> begin_restored_history(kv::StateMachine& machine, std::string id, uint64_t saved,
                                const module::Gap& gap, bool leaps = true);

}  // namespace aspen::node
