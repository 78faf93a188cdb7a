// For shortcuts that complete an operation without the engine, which would not see its lifetime.
#pragma once

#include <atomic>

#include "core/node/lifetime.h"

namespace aspen::capi {

inline std::atomic<bool> lifetimes_in_use = false;  // much cheaper to read than a thread's own variable

inline bool has_lifetime() {
  return lifetimes_in_use.load(std::memory_order_relaxed) && node::Submitter::here().lifetime != nullptr;
}

}  // namespace aspen::capi
