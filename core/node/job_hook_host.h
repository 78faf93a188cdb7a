// Gives the hooks of jobs access to their member.
#pragma once

#include "core/modules/jobs/hooks.h"

namespace aspen::node {

class Engine;

// `engine` outlives it.
std::unique_ptr<jobs::HookHost> make_job_hook_host(Engine& engine);

}  // namespace aspen::node
