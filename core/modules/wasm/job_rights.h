// Narrows the run of a job to the rights that the job has stated or inherited.
#pragma once

#include "core/modules/jobs/types.h"
#include "core/modules/wasm/run.h"

namespace aspen::wasm {

// With stated rights, `run` is a deployment's. Returns the job's secrets as NAME=VALUE. Requires: the worker
// has checked the permissions and the secrets against the deployment. Errors: BAD_REQUEST if no retry can
// help.
rt::Task<Result<std::vector<std::string>>> confine(rt::Cx& cx, Facilities& host, const jobs::Request& job,
                                                   RunRequest& run);

}  // namespace aspen::wasm
