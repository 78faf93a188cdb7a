// A job that belongs to a claim. The state machine cancels it when the claim is dropped or its lease ends.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/coord/client.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

// Requires: `submit` is a Submit of one job, and `owner` is unused. It outlives the call, as does `scope`,
// which is an Own, an OwnInScope or an OwnUntil.
module::Ordered<board::Outcome> submit_owned(coord::Hold& owner, const board::Request* scope,
                                             std::string kind, board::Operation submit);

class OwnedJob {
 public:
  OwnedJob(board::JobRef job, std::unique_ptr<coord::Hold> owner)
      : job_(std::move(job)), owner_(std::move(owner)) {}

  std::string id() const { return job_.to_string(); }
  bool lost() const { return owner_->lost(); }
  rt::Task<Result<bool>> has_ended(rt::Cx& cx, module::SystemStore& store) const;
  // Does not wait for the cancellation. May be repeated.
  rt::Task<Result<>> cancel(rt::Cx& cx, module::SystemStore& store);
  // Until the job and its descendants have ended, and their handlers have returned or lost their workers.
  // Requires: cancel().
  rt::Task<Result<>> wait(rt::Cx& cx, module::SystemStore& store) const;

 private:
  Bytes key() const { return board::row_key(job_.kind, board::Table::job, coord::sortable(job_.id)); }
  rt::Task<Result<>> wait_for_handler(rt::Cx& cx, module::SystemStore& store, board::JobRow job) const;

  board::JobRef job_;
  std::unique_ptr<coord::Hold> owner_;
  bool cancelled_ = false;
  uint32_t attempt_ = 0;  // and its token, just before the cancellation
  uint64_t token_ = 0;
};

}  // namespace aspen::jobs
