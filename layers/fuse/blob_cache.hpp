// The blobs that sequential readers are in or are about to reach. The least recently used one is evicted.
//
// Thread safety: full.
#pragma once

#include <list>

#include "layers/fuse/rows.hpp"

namespace layers::fuse {

class BlobCache {
 public:
  // It shrinks the node's own blob cache.
  explicit BlobCache(Store& store);

  // Starts to fetch a chunk's blob, unless it is there.
  void prefetch(const Chunk& chunk);
  void evict(const Chunk& chunk);
  // From the cache, or else only this range from the cluster. Requires: offset + size <= chunk.blob_bytes.
  Bytes read(const Chunk& chunk, uint64_t offset, uint64_t size);

 private:
  using Fetch = std::shared_ptr<const aspen::Op<>>;
  struct Cached {
    std::string digest;
    uint64_t bytes;
    Fetch fetch;
  };

  Fetch start(const Chunk& chunk, uint64_t offset, uint64_t size) const;
  // Requires: the mutex is held.
  Fetch find(const Chunk& chunk);
  Bytes finish(const Fetch& fetch, uint64_t offset, uint64_t size);

  Store& store_;
  std::mutex mutex_;
  std::list<Cached> cached_;  // the most recently used first
};

}  // namespace layers::fuse
