// A copy of a damaged state without the values that cannot be read, for a backup.
//
// The copy deletes those keys and the history, so that its leases, quotas and indexes fit its records. Its
// last revision writes a row that lists the keys. A later revision makes that list void, so a restored store
// does not report them again.
//
// Thread safety: none. The source blocks on the disk.
#pragma once

#include "core/kv/salvage.h"
#include "core/kv/snapshot_scan.h"
#include "core/module/backup.h"

namespace aspen::node {

// It fails with CORRUPT if keys, or values of the system keyspace, cannot be read.
std::unique_ptr<raft::SnapshotSource> intact_state(const kv::StateMachine& machine);

inline constexpr std::string_view kEngineKeysName = "(keys of the engine's own";  // how such names begin
// For users. A name in brackets is not a key.
std::vector<std::string> names_of(const kv::Salvage::Lost& lost);

// For each system key of a scanned state: what it says is left out. `store` is a title, for the reasons.
std::vector<module::Omission> lost_keys_in(const kv::SnapshotScan& scan, BytesView key, BytesView value,
                                           std::string_view store);

}  // namespace aspen::node
