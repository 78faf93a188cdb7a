// What the classes of the blob module share.
//
// Thread safety: none; the engine thread.
#pragma once

#include <ranges>

#include "core/module/peer_table.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/chunk_cache.h"
#include "core/modules/blob/files.h"
#include "core/modules/blob/members.h"
#include "core/modules/fitness/fitness.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::blob {

// descriptor.cc describes each.
struct Totals {
  uint64_t puts = 0;
  uint64_t written_bytes = 0;
  uint64_t read_bytes = 0;
  uint64_t served_bytes = 0;
  uint64_t cache_hits = 0;
  uint64_t damaged_chunks = 0;
  uint64_t repaired_chunks = 0;
  uint64_t fetched_chunks = 0;
  uint64_t dropped_copies = 0;
  uint64_t collected = 0;
};

struct Parts {
  Parts(const module::Context& context, rpc::Rpc& rpc, fitness::Fitness& fitness, size_t chunk_bytes)
      : context(context),
        rpc(rpc),
        fitness(fitness),
        chunk_bytes(chunk_bytes),
        catalog(*context.store),
        members(context, context.disk->has_home()),
        files(context),
        hashing(context.disk->open_lane()) {}

  const NodeId& self() const { return context.identity.id(); }
  WallNs wall_now() const { return fitness.wall_now(); }
  // So that a pin does not end early if the clock turns out to have been behind.
  DurationNs safe_ttl(DurationNs ttl) const {
    return ttl > kRestoreTtl ? std::min(ttl + fitness.clock_doubt(), kTtlMax) : ttl;
  }
  // For a reader or writer that uses these connections.
  size_t window_chunks(const std::ranges::range auto& nodes) const {
    size_t bytes = 0;
    for (const NodeId& node : nodes) {
      if (const net::Connection* connection = context.peers.find(node)) bytes += connection->window_bytes();
    }
    const size_t share = kWindowsChunksMax / static_cast<size_t>(transfers.use_count());
    return std::clamp(std::min(bytes / kChunkBytes, share), kWindowChunks, kWindowChunksMax);
  }

  const module::Context context;
  rpc::Rpc& rpc;
  fitness::Fitness& fitness;
  const size_t chunk_bytes;
  Catalog catalog;
  Members members;
  Files files;  // empty on a client
  ChunkCache cache;
  Totals totals;
  std::shared_ptr<void> transfers = std::make_shared<char>();  // each reader and writer has a copy
  std::unique_ptr<rt::Lane> hashing;
};

}  // namespace aspen::blob
