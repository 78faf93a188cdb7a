// Cancels the jobs with inherited rights whose submitter is revoked. A worker does that for the jobs that it
// holds, but a workflow may wait for a signal without end.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/belongings.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {

// For a store's leader. It looks at its start and after each revocation, until it is cancelled.
rt::Task<Result<>> cancel_revoked_work(rt::Cx& cx, Jobs& jobs, const module::Authors& authors);

}  // namespace aspen::jobs
