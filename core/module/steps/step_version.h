// The cluster version that each step needs.
//
// A member refuses a step that it cannot decode, while a newer one applies it, and their states would differ
// from then on. So a leader proposes a step only once the cluster has its version, and never one that it
// cannot decode itself. A client does not send a step to a leader that is too old for it.
//
// A new request or operation does not compile until its descriptor has its version. A new field or
// enumerator fails core/node/step_version_test.cc. A step never changes its effect: add an operation instead.
#pragma once

#include "core/kv/command.h"
#include "core/module/schema.h"

namespace aspen::coord {

// Of the command and all its steps, in both branches. Errors: INVALID_ARGUMENT for a step that this build
// cannot decode.
Result<uint32_t> version_with_steps(const module::Schema& schema, const kv::Command& command);

}  // namespace aspen::coord
