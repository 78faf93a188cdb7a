// The hash that spreads keys over partitions (docs/reference/wire.md, "Partitions").
#pragma once

#include "core/base/hash.h"

namespace aspen::module {

// Requires: count > 0.
inline uint32_t partition_of(BytesView key, uint32_t count) {
  const Hash digest = hash("aspen/partition/1", {key});
  uint64_t number = 0;
  for (size_t i = 0; i < sizeof number; ++i) number = (number << 8U) | digest[i];
  return static_cast<uint32_t>(number % count);
}

}  // namespace aspen::module
