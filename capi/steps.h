// Turns a C caller's fence into operations of a transaction.
#pragma once

#include "core/kv/transaction.h"

namespace aspen::capi {

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<kv::Op> fence_op(const char* name, uint64_t token);
// The same, but empty if neither is given.
Result<std::vector<kv::Op>> fence_ops(const char* name, uint64_t token);

}  // namespace aspen::capi
