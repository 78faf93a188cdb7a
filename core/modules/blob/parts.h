// What the classes of the blob module share.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/catalog.h"
#include "core/modules/blob/chunk_cache.h"
#include "core/modules/blob/files.h"
#include "core/modules/blob/members.h"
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
  Parts(const module::Context& context, rpc::Rpc& rpc, size_t chunk_bytes)
      : context(context),
        rpc(rpc),
        chunk_bytes(chunk_bytes),
        catalog(*context.store),
        members(context, context.disk->has_home()),
        files(context),
        hashing(context.disk->open_lane()) {}

  const NodeId& self() const { return context.identity.id(); }
  WallNs wall_now() const { return context.executor.env().wall_now(); }

  const module::Context context;
  rpc::Rpc& rpc;
  const size_t chunk_bytes;
  Catalog catalog;
  Members members;
  Files files;  // empty on a client
  ChunkCache cache;
  Totals totals;
  std::unique_ptr<rt::Lane> hashing;
};

}  // namespace aspen::blob
