// Follows one Raft group's replicas, and writes what changes as events for proofs/traces/replicas.py.
//
// Thread safety: none.
#pragma once

#include "core/lab/cluster.h"

namespace aspen::lab {

class ReplicaObserver {
 public:
  static constexpr const char* kFolder = "node/stores";

  // The trace is about the last write that `leader` has committed. Requires: the group is at rest.
  ReplicaObserver(World& world, const node::Group& leader, const std::vector<NodeId>& members);

  // After each turn of a member. True if that member has just proposed a change.
  bool observe(Machine& machine);
  // Writes an event that has one member as its word.
  void note(const char* event, const NodeId& member) const;
  void observe_disk(Machine& machine, const NodeId& member);

  const raft::Config& committed() const { return committed_; }
  bool is_at_rest() const { return proposed_ == committed_ && rotten_.empty(); }
  bool has_rot() const { return !rotten_.empty(); }

 private:
  void observe_departures(const node::Groups& groups);

  World& world_;
  const raft::GroupId group_;
  const raft::Index write_;
  raft::Term term_ = 0;  // of the newest leader that has committed an entry
  raft::Config committed_;
  raft::Config proposed_;
  std::set<raft::PeerId> holders_;
  std::set<NodeId> rotten_;
  std::set<NodeId> members_;
  std::map<NodeId, TimeNs> leaving_since_;  // as that leader knows it
  std::set<NodeId> leaving_;
};

}  // namespace aspen::lab
