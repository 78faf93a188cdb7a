// Turns a C caller's fences, queue operations and pins into operations of a transaction.
#pragma once

#include "core/kv/transaction.h"

namespace aspen::capi {

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<kv::Op> fence_op(const char* name, uint64_t token);
// The same, but empty if neither is given.
Result<std::vector<kv::Op>> fence_ops(const char* name, uint64_t token);

Result<kv::Op> enqueue_op(const char* queue, const void* data, size_t size, int64_t delay_ns, const char* key,
                          const char* dedup_id);
Result<kv::Op> ack_op(const char* queue, const char* receipt);
Result<kv::Op> pin_op(const char* digest, const char* name, int64_t ttl_ns, bool remove);

}  // namespace aspen::capi
