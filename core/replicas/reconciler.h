// Decides when a replica is made, promoted, verified, dropped and erased. No I/O.
//
// The placement service only lists nodes in a catalog. Each listed member makes a replica (State), and the
// group's leader brings the voters in line with the list (next_step). proofs/models proves these rules,
// and those of verdicts.h.
//
// Invariants: a voter is dropped only while a majority and a verified copy are on voters that stay. Files are
// erased only after the group has committed the replica's removal, or the catalog the object's deletion.
#pragma once

#include <set>

#include "core/raft/core.h"
#include "core/replicas/entry.h"

namespace aspen::replicas {

// Of one member's replica.
enum class State : uint8_t {
  checking,   // without a Raft log, it reads the catalog linearizably
  running,    // it opens, joins if it is new, and serves
  waiting,    // it has failed, and tries again later
  resigning,  // its files are of no use, so it asks the leader to drop it
  erasing,    // it is out of the group
  deleting,   // the object no longer exists
  ended,
};

enum class Event : uint8_t {
  done,       // with the work of the state
  failed,     // for a reason that may pass
  unusable,   // its files are damaged, or left over
  dismissed,  // the group has dropped it, or there is nothing to keep
  deleted,
};

State after(State state, Event event);

// A group, as its leader sees it.
struct Leadership {
  const Entry& entry;
  raft::Status status;
  std::set<NodeId> leaving = {};      // members that are being removed
  std::set<NodeId> unreachable = {};  // members without a connection to the leader
  raft::Index target = 0;             // committed a moment ago; a replica that has it has caught up
  bool verified = false;              // the leader's own copy
};

struct Step {
  enum class Action : uint8_t { wait, hand_over, verify, change } action = Action::wait;
  std::vector<raft::Member> members = {};  // to change to
  raft::PeerId heir = raft::kNobody;       // another voter that stays, and could lead
};

// Whether the group has a replica that the entry does not list. Otherwise there is no step to take.
bool has_extra(const Entry& entry, const raft::Config& config);
Step next_step(const Leadership& group);
// Whether a learner that has caught up becomes a voter by itself, and not by a step.
bool may_promote(const Leadership& group, const NodeId& learner);

}  // namespace aspen::replicas
