// A replica's storage as the state machine of its Raft group.
//
// The chunks of a snapshot are numbered by their place in the log, so a follower that has fallen behind
// receives only the pages that it lacks.
//
// Thread safety: as raft::StateMachine.
#pragma once

#include "core/modules/eventlog/storage.h"

namespace aspen::eventlog {

// What a machine and its replica tell each other, on the engine thread. Either may end first.
struct MachineSignals {
  std::function<void()> applied = [] {};
  std::function<void()> woken = [] {};  // node::GroupSpec::on_wake
  std::optional<Error> low_space = {};  // appends are refused with this
};

std::unique_ptr<raft::StateMachine> make_machine(std::shared_ptr<Storage> storage,
                                                 std::shared_ptr<MachineSignals> signals);

// Takes encoded Pages and a State. Without `meta`, for a restore, the state belongs to no group yet.
std::unique_ptr<raft::SnapshotSink> make_sink(std::shared_ptr<Storage> storage,
                                              std::optional<raft::SnapshotMeta> meta);

}  // namespace aspen::eventlog
