// What `aspen job get` shows of a workflow.
#pragma once

#include "tools/support/job_options.h"

namespace aspen::tools {

// An object with the lists `waits` and `values`. They are empty for any other job, for an administrator
// without the permission job, and on a cluster of an earlier release.
Result<Json> workflow_status(MeshClient& client, const std::string& id);

// Prints a table for each list that is not empty.
void print_workflow_status(const Json& status);

}  // namespace aspen::tools
