// What the members said about their replicas, and what follows from it for one Raft group. No I/O.
#pragma once

#include "core/module/custodian.h"
#include "core/replicas/entry.h"

namespace aspen::replicas {

inline constexpr size_t kConfigBytesMax = 64u << 10;
inline constexpr size_t kCauseBytesMax = 256;

// A member's part in a Raft group.
struct Part {
  uint64_t group = 0;
  uint64_t peer = 0;
  uint64_t term = 0;
  uint64_t last_index = 0;
  uint64_t last_term = 0;
  Bytes config = {};  // the newest raft::Config, encoded; empty if it has none
  bool running = false;
  bool leads = false;

  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("peer", self.peer);
    field("term", self.term, {.max = raft::kNumberMax});
    field("last_index", self.last_index);
    field("last_term", self.last_term);
    field("config", self.config, {.max = kConfigBytesMax});
    field("running", self.running);
    field("leads", self.leads);
  }
};

// Why a member's replica does not help its group now.
struct Fault {
  uint64_t group = 0;
  Bytes cause = {};  // continues "its replica on MEMBER"
  bool damaged = false;

  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("cause", self.cause, {.max = kCauseBytesMax});
    field("damaged", self.damaged);
  }
};

struct Census {
  // Of one member, by group.
  struct Answer {
    std::map<uint64_t, Part> parts = {};
    std::map<uint64_t, Fault> faults = {};
  };

  raft::Config members;  // of the default store
  std::map<NodeId, Answer> answers = {};
  std::set<NodeId> outdated = {};  // members that answer, but whose release cannot tell

  void add(const NodeId& node, std::vector<Part> parts, std::vector<Fault> faults = {});
  bool complete() const { return answers.size() == members.members.size(); }
  // Null if the member did not answer, or has none.
  const Part* part(const NodeId& node, uint64_t group) const;
  const Fault* fault(const NodeId& node, uint64_t group) const;
};

// From best to worst.
enum class Fitness : uint8_t {
  current,
  behind,   // it runs, but lacks entries or has a fault
  stopped,  // its log is there, but the group is closed or has failed
  away,     // nothing is known of it
  gone,     // for good: its member was removed, or has lost the log
};

// One Raft group, as its newest part describes it. It points into the census.
struct Quorum {
  struct Voter {
    NodeId node;
    Fitness fitness = Fitness::away;
    uint64_t lag = 0;  // in entries
    const Fault* fault = nullptr;
  };

  const Part* newest = nullptr;  // null: no member that answered has a configuration
  NodeId holder = {};            // of that part
  bool has_leader = false;
  raft::Config config = {};
  std::vector<Voter> voters = {};
  std::vector<Voter> outgoing = {};  // during a joint configuration

  // Both count the voters that are no worse than `worst`.
  size_t count(Fitness worst, const std::set<NodeId>& without = {}) const;
  bool has_majority(Fitness worst, const std::set<NodeId>& without = {}) const;
  const Voter* find(const NodeId& node) const;
};

// Where each group's log ended in the first of several censuses. Under load a follower never has the newest
// entry, so it counts as current once it has that one.
using Targets = std::map<uint64_t, std::pair<raft::Term, raft::Index>>;

// If no part is found, the entry's nodes are the voters. Adds the group to `targets`.
Quorum quorum_of(const Census& census, const Entry& entry, Targets* targets = nullptr);

}  // namespace aspen::replicas
