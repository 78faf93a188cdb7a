// Makes a backup the state of a new member.
#pragma once

#include "core/backup/backup_reader.h"
#include "core/group/log_host.h"
#include "core/group/platform.h"

namespace aspen::kv {
class Extension;
class StateMachine;
}  // namespace aspen::kv

namespace aspen::node {

// How the restored state differs from the backup's.
struct Amendment {
  std::vector<raft::RemovedMember> removed = {};
  const kv::Extension* extension = nullptr;
  bool holds_upgrade = false;
  bool numbers_leap = true;
  std::function<Result<>(kv::StateMachine&)> apply = {};   // on the lane
  std::function<Result<>(BytesView chunk)> on_chunk = {};  // of the store, on the lane
};

// Before the replica is opened for the first time: its state is that of a backup, in a new history
// (new_history.h), and it is the first member of a new group. May be done again. Errors:
// those of the backup, IO; LIMIT_EXCEEDED.
rt::Task<Result<>> restore_replica(rt::Cx& cx, rt::Lane& lane, Home& home, LogHost& logs,
                                   BackupReader& backup, NodeId node, std::string address,
                                   Amendment amendment = {});

}  // namespace aspen::node
