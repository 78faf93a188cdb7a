// Ids that are unique among the unfinished jobs of a kind.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class ActiveIds {
 public:
  explicit ActiveIds(Tables& tables) : tables_(tables) {}

  // Each does nothing if the job was submitted without an active id. The first returns who has it otherwise.
  Result<uint64_t> claim_active_id(const JobRow& job);
  Result<> release_active_id(const JobRow& job);

 private:
  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
