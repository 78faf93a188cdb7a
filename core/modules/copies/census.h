// What the members said about their copies, and what follows from it for a Raft group. No I/O.
#pragma once

#include "core/modules/copies/protocol.h"

namespace aspen::copies {

struct Census {
  raft::Config members;  // of the store
  std::map<NodeId, Holdings> answers = {};
  std::set<NodeId> outdated = {};  // members that answer, but whose release cannot tell
  std::optional<module::Departure> departure = {};
  std::set<NodeId> going = {};  // that member, and others that are being removed without moving anything

  bool complete() const { return answers.size() == members.members.size(); }
  // Null if the member did not answer, or has none.
  // Requires: the parts of each answer are sorted by group.
  const Part* part(const NodeId& node, uint64_t group) const;
};

// One Raft group, as its newest part describes it.
struct Standing {
  // Of one voter.
  enum class State : uint8_t {
    running,
    stopped,  // its log is there, but the group is closed or has failed
    away,     // nothing is known of it
    gone,     // for good: its member was removed, or has lost the log
  };
  struct Voter {
    NodeId node;
    State state = State::away;
  };

  const Part* newest = nullptr;  // of the census; null: no member that answered has a configuration
  NodeId holder = {};            // of that part
  raft::Config config = {};
  std::vector<Voter> voters = {};
  std::vector<Voter> outgoing = {};  // during a joint configuration

  size_t count(State state) const { return std::ranges::count(voters, state, &Voter::state); }
  bool leads() const { return newest != nullptr && newest->leads; }
  bool has_running_majority() const;
  // Whether a majority can ever run again, also if `without` are gone.
  bool can_have_majority(const std::set<NodeId>& without = {}) const;
  // The same, but without counting on silent members, which may have lost their data.
  bool is_sure_of_majority(const std::set<NodeId>& without) const;
  // "1 of 3 voters left", for messages.
  std::string survivors(const std::set<NodeId>& without = {}) const;
};

// `expected` are the group's voters if no part is found; those that answered without one are gone. `founders`
// may still create their part, as long as they have their incarnation in the store.
Standing standing_of(const Census& census, uint64_t group, const std::vector<NodeId>& expected,
                     const raft::Config& founders = {});

// Combines what the members' own inspections found, each for the whole network. Findings with one kind and
// remedy belong together. An object is lost if all that report those agree, since one may have a copy that
// the others do not know of; but any one can object to a departure.
module::Shortfalls merge_inspections(const Census& census);

}  // namespace aspen::copies
