// When a job has ended for its scope, its supervisor and its links: once it has no HoldsRow either.
//
// A job has a hold for each handler that was told to stop and has not returned, and for each child that has a
// HoldsRow. An unfinished child holds itself. So a row is there until all handlers and descendants have
// ended.
//
// These rows are not a kind's own, because a child changes its parent's. None exists before cluster
// version 7.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Holds {
 public:
  explicit Holds(Tables& tables) : tables_(tables) {}

  Result<> hold_for_child(const JobRow& job, const JobRef& child);
  // Requires: its token has just been revoked.
  Result<> hold_for_handler(const JobRow& job);
  Result<> on_handler_returned(uint64_t token);
  Result<> release_own_hold(const JobRow& job);
  // As far as the entry has room. A timer does the rest.
  Result<> release(Releases due);

 private:
  Result<> release_hold(JobRef job);
  Result<> release_later(const Releases& due);

  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
