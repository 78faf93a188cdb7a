// The cluster version: keeps commands out of the log until every member can apply them.
//
// A member reports the newest version it can apply as its newest version of the kRaft subprotocol. The leader
// commits the minimum once all members, learners included, are connected. Until then the previous release can
// be put back, and a hold (core/modules/upgrade) keeps it so.
//
// Raising the version takes a revision, so a sole member waits until a command needs it, it has taken many
// large values, or another member asks to join. A new cluster therefore has the version before it has a
// second member that could fail.
//
// Invariants: the version never falls; no node older than it joins or exchanges Raft messages for the store.
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/group.h"
#include "core/kv/state_machine.h"

namespace aspen::node {

// The row of the hold. The previous release lets `admin` write it, and ignores it.
Bytes upgrade_hold_key();

class ClusterVersion {
 public:
  // All three outlive it.
  ClusterVersion(Group& group, GroupLinks& links, const kv::StateMachine& machine);
  ~ClusterVersion();
  ClusterVersion(const ClusterVersion&) = delete;
  ClusterVersion& operator=(const ClusterVersion&) = delete;

  // The newest version that both this build and the node support; 0 while the node is not connected.
  uint32_t reported(const NodeId& node) const;

  // Whether a command of that version may be proposed now. Errors: UNSUPPORTED naming the member to upgrade;
  // NOT_LEADER; UNAVAILABLE while the version is being raised, after which a retry succeeds.
  Result<> require(uint32_t version) { return require(version, Hold::stays); }
  // The same for a command that may begin the hold, or end it. The end needs the newest version.
  Result<> require(uint32_t version, const kv::Command& command);
  // Whether the node may join now. Errors: the same.
  Result<> admit(const NodeId& node, const JoinRequest& request);
  // Raises the version when the last member has been upgraded or removed. Call it periodically.
  void keep();
  // Asked before it is raised. The error is that of require().
  std::function<Result<>()> may_raise = [] { return Result<>(); };
  // Of a named store: the default store has version `newest`. Then so have all members, also those that are
  // down, and it is raised before the next command.
  std::function<bool()> is_behind = [] { return false; };
  std::function<uint32_t()> newest = [] { return kv::kClusterVersionMax; };
  // The version then rises at most to kv::kClusterVersionHeldMax.
  std::function<bool()> is_held = [] { return false; };

 private:
  enum class Hold : uint8_t { stays, begins, ends };
  Result<> require(uint32_t version, Hold hold);
  uint32_t ceiling(Hold hold = Hold::stays) const;
  bool is_self(const NodeId& node) const;
  // Only a leader that has applied its predecessors' entries, and is not raising it, knows the version.
  Result<> check_settled() const;
  const raft::Member& oldest_member() const;
  // True when it has proposed a higher version. Requires: check_settled().
  bool raise(uint32_t version_max);

  Group& group_;
  GroupLinks& links_;
  const kv::StateMachine& machine_;
  bool raising_ = false;
  uint64_t large_values_bytes_ = 0;  // put since the start
};

}  // namespace aspen::node
