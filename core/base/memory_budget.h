// One figure from which a member's caches and buffers take their sizes (docs/operating/sizing.md).
//
// It is `memory_mib` of $ASPEN_LIMITS, or else three quarters of the container's limit with the defaults of
// 0.5. Without either, each has its usual size.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>
#include <cstdint>

namespace aspen {

// The divisor of the budget that each gets.
enum class MemoryPart : uint8_t {
  store_cache = 4,
  held_log = 6,          // a Raft log, while it is kept for a follower
  queued_commands = 12,  // those that wait for a commit, and again those that wait to be applied
  buffer = 32,           // a store has up to five layers, and a log; a named store and the blobs have a cache
  small_buffer = 64,
};

// The lesser of `usual` and that part.
size_t fit_memory(MemoryPart part, size_t usual);

// 0: there is no limit.
void set_container_memory(uint64_t bytes);

}  // namespace aspen
