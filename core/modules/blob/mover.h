// A member's part in spreading blobs over failure domains: it follows the members' domains, and offers a copy
// or shard to the members that plan.h names. The keeper drops the old one afterwards, like any surplus.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"
#include "core/modules/blob/plan.h"

namespace aspen::blob {

class Mover {
 public:
  Mover(Parts& parts, mesh::Mesh& mesh) : parts_(parts), mesh_(mesh) {}

  const Topology& topology() const { return topology_; }
  // True if that may give a blob a new step.
  bool update(const std::set<NodeId>& staying);
  // Whether a member is connected whose record is still on its way.
  bool awaits_record() const { return awaits_record_; }
  // As View::full, for the refusals of that age at most. A refusal ends when the member takes such a move.
  std::map<NodeId, uint64_t> refusals(DurationNs age_max) const;
  // False if all are full, or the blob is gone.
  rt::Task<Result<bool>> offer(rt::Cx& cx, std::string digest, Move move);

 private:
  struct Refusal {
    uint64_t bytes = 0;
    TimeNs at = 0;
  };

  Parts& parts_;
  mesh::Mesh& mesh_;
  Topology topology_;
  bool awaits_record_ = false;
  std::map<NodeId, Refusal> refusals_;
};

}  // namespace aspen::blob
