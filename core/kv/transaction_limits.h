// The bounds of transactions that no message has (transaction.h); the others are in core/kv/limits.h.
#pragma once

#include <cstddef>

namespace aspen::limits {

// Of values that were there before. They become history, and are in memory meanwhile.
inline constexpr size_t kTransactionReplacedBytesMax = 32u << 20;
// Of a value that counts as a further record among kTransactionRowsMax.
inline constexpr size_t kTransactionRowBytes = 4096;

}  // namespace aspen::limits
