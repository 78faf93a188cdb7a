// For shortcuts that complete an operation without the engine, which would not see its lifetime.
#pragma once

#include <atomic>

#include "core/node/lifetime.h"

namespace aspen::capi {

inline std::atomic<bool> lifetimes_in_use = false;  // much cheaper to read than a thread's own variable

inline bool has_lifetime() {
  if (!lifetimes_in_use.load(std::memory_order_relaxed)) return false;
  const node::Lifetime* lifetime = node::Submitter::here().lifetime.get();
  return lifetime != nullptr && lifetime->covers(/*is_read=*/false);
}

}  // namespace aspen::capi
