// Decides from a census whether an object is healthy, and whether members may be stopped, emptied or removed.
// No I/O. The rules are the same for every kind; reconciler.h has those of moves.
#pragma once

#include "core/replicas/census.h"

namespace aspen::replicas {

struct Verdict {
  enum class Level : uint8_t { fine, lacking, unavailable, lost } level = Level::fine;
  std::string detail = {};  // continues a sentence that begins with the object

  bool is_fine() const { return level == Level::fine; }
};

// One object in a census.
struct Object {
  std::shared_ptr<const Census> census;
  Entry entry;
  Quorum quorum;
  bool movable = true;     // its leader drops a member that is being removed
  bool on_members = true;  // otherwise it is only reported, and no operation on members waits for it

  // The replicas that it should have, with these members.
  size_t wanted() const;
  // Its program has closed it on all members.
  bool is_closed() const;
};

// Fine only if all its replicas run and are current, and none is moving.
Verdict judge_health(const Object& object);
// What it would cost to lose these members now: `unavailable` until others catch up or return, or `lost`.
Verdict judge_loss(const Object& object, const std::set<NodeId>& members);
// `lacking`: the removal waits. `lost`: it is refused. `going` has the member, and the silent ones that are
// being removed too.
Verdict judge_removal(const Object& object, const module::Departure& departure,
                      const std::set<NodeId>& going);
// `lacking` while the member's replica is still to open or to catch up, and can.
Verdict judge_readiness(const Object& object, const NodeId& member);
// `lacking` if the census does not show that the member has all that it is to have. That may last.
Verdict judge_doubt(const Object& object, const NodeId& member);

struct RecoveryPlan {
  NodeId source;
  raft::Term term = 0;  // in which it becomes the only voter; 0: it has lost its Raft log
  uint32_t survivors = 0;
  uint32_t voters = 0;
};
// Requires: a complete census. Errors, as a Verdict's detail: INVALID_ARGUMENT, CORRUPT, UNAVAILABLE.
Result<RecoveryPlan> plan_recovery(Census census, const Entry& entry);

}  // namespace aspen::replicas
