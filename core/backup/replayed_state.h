// The store's state at the end of a member's Raft log, for a stale backup.
//
// A member that restarts without a quorum cannot learn what is committed, so its state stays where it was
// last flushed, however much of its log was acknowledged. This applies the rest of the log to a scratch copy.
// The last entries may be writes that were never acknowledged.
#pragma once

#include "core/kv/state_machine.h"
#include "core/raft/log.h"

namespace aspen::node {

// The work is done by the first read of the result. `machine` must outlive it.
std::unique_ptr<raft::SnapshotSource> replayed_state(const kv::StateMachine& machine, const raft::Log& log);

// A scratch machine with `state`, and those of `entries` applied that follow it. The store that `state` is
// from must outlive it. Blocks. Errors: CORRUPT if entries are missing between the two; IO.
Result<std::unique_ptr<kv::StateMachine>> replay(std::shared_ptr<const store::Reader> state,
                                                 const kv::Extension* extension,
                                                 std::span<const raft::EntryPtr> entries);

}  // namespace aspen::node
