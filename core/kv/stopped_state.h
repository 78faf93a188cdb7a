// Makes a whole state out of the damaged one of a stopped member and what is left of its log.
//
// A command after a lost row or entry is applied to what is left. It may then have another result than it
// had.
//
// Thread safety: none. Blocks.
#pragma once

#include "core/kv/salvage.h"

namespace aspen::kv {

class StoppedState {
 public:
  // Opens the store for the new state, which is empty at first. It is open once at a time.
  using Open = std::function<Result<std::unique_ptr<store::Store>>()>;
  StoppedState(Open open, const Extension* extension) : open_(std::move(open)), extension_(extension) {}

  // Call these three in order. Reading `rows` fills `holes` (store/salvage.h).
  Result<Salvage::Lost> copy(std::unique_ptr<store::Reader> rows, const store::Holes& holes);
  // Of `entries`, those after the state.
  Result<> replay(const std::map<raft::Index, raft::EntryPtr>& entries);
  // As StateMachine::begin_with. Requires: the index is higher than the state's.
  Result<> begin_with(const raft::SnapshotMeta& meta);

  // Ends the leases whose claims may be lost. Requires: as StateMachine::amend.
  Result<> end_doubtful_leases();

  // Requires: copy() has succeeded.
  StateMachine& machine() { return *machine_; }

 private:
  Result<> skip_to(raft::Index index, uint32_t cluster_version,
                   const std::optional<raft::SnapshotMeta>& meta);
  Result<> open_machine(Result<std::unique_ptr<store::Store>> store);
  raft::EntryPtr without_lost_session(const raft::EntryPtr& entry);

  const Open open_;
  const Extension* const extension_;
  std::unique_ptr<StateMachine> machine_;
  std::vector<LeaseId> doubtful_leases_;
  bool may_lack_sessions_ = false;
  std::set<std::pair<SessionId, uint64_t>> sessionless_;  // the commands of lost sessions, by sequence
};

}  // namespace aspen::kv
