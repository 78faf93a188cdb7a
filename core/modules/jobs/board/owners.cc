// Jobs that end with a claim, and so with its lease. See Own in protocol.h.
#include "core/base/mutant.h"
#include "core/module/steps/limits.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {

Result<Outcome> Board::own(ClaimId id) {
  ASPEN_TRY(const auto claim, object_.find(id));
  if (claim) return fail(Code::ALREADY_EXISTS, "this claim on job kind {} exists already", kind_);
  // The others are for workers.
  if (object_.claims() >= kClaimsMax / 2)
    return fail(Code::LIMIT_EXCEEDED, "job kind {} has {} workers and jobs in scopes; close some scopes",
                kind_, object_.claims());
  const JobRef next{kind_, last_id() + 1};
  ASPEN_CHECK(object_.grant(id, codec::encode(next)));
  return Outcome{.first_id = next.id};
}

Result<bool> Board::disown(const Claim& claim) {
  const Result<JobRef> job = codec::decode<JobRef>(claim.data, "claim");
  if (job && !ASPEN_MUTANT("scope-job-outlives-owner")) ASPEN_CHECK(run(Cancel{job->id}));
  return job.has_value();
}

}  // namespace aspen::coord::board
