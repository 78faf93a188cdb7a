// Decides where the replicas and leaders of one kind of Raft group belong. No I/O, no clock, no randomness.
//
// In order of priority, a plan repairs groups, follows pins, spreads each group over failure domains, evens
// out the members' replicas, and evens out their leaders.
//
// Invariants: only a group with a known leader is changed. Outside repairs, a plan replaces one node of a
// group at a time. Spreading and balancing touch only groups whose replicas all work, and never make a group
// less spread. Each such move lowers a sum of squares, so plans become empty.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace aspen::placement {

using Id = uint32_t;  // of a member: its index
using Ids = std::vector<Id>;

// From limits.h: steady after kSteadyAfter of answers; away and lost after so much silence.
enum class Health : uint8_t { steady, up, down, away, lost };

enum class Standing : uint8_t {
  candidate,
  learner,  // keeps its replicas, and gets no new ones
  leaving,
  removed,
};

struct Member {
  uint32_t domain = 0;
  Health health = Health::steady;
  Standing standing = Standing::candidate;
  uint64_t available_bytes = UINT64_MAX;

  bool operator==(const Member&) const = default;
  bool is_up() const { return health <= Health::up; }
};

struct Group {
  uint64_t id = 0;
  uint32_t replicas = 0;
  Ids nodes = {};   // that its catalog entry lists
  Ids pinned = {};  // with the pinned leader
  std::optional<Id> pinned_leader = {};

  // What members report.
  std::optional<Id> leader = {};
  Ids voters = {};
  Ids ready = {};         // voters that run, and could lead
  bool changing = false;  // it has a learner, or a joint configuration
  bool resting = false;   // its leader was asked to hand over a moment ago
  uint64_t bytes = 0;
};

struct Plan {
  struct Move {
    size_t group;  // an index
    Ids nodes;
  };
  struct Transfer {
    size_t group;
    Id to;
  };
  std::vector<Move> moves;
  std::vector<Transfer> transfers;
  size_t moving = 0;  // groups that have a move under way already

  bool empty() const { return moves.empty() && transfers.empty(); }
};

Plan plan(std::vector<Member> members, std::vector<Group> groups);

// Of one member.
struct Load {
  size_t replicas = 0;
  size_t leaders = 0;
};

// The group's nodes without those that are gone or going, filled up or shortened to its number of replicas.
Ids repaired(const std::vector<Member>& members, const std::vector<Load>& loads, const Group& group);
// The nodes of a new group, its first leader first. `near` wins ties. `seed` breaks the others, so that a
// member shares its groups with many.
Ids choose(const std::vector<Member>& members, const std::vector<Load>& loads, uint32_t replicas, Id near,
           uint64_t seed);

}  // namespace aspen::placement
