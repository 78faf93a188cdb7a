// What the parts of a volume's mount share.
#pragma once

#include "layers/fuse/blob_cache.hpp"
#include "layers/fuse/cache_lease.hpp"
#include "layers/fuse/fence.hpp"
#include "layers/fuse/holds.hpp"

namespace layers::fuse {

struct VolumeContext {
  Store& store;
  const Layout layout;
  const uint64_t mount = random_id();
  BlobCache blobs{store};
  CacheLease cache{store, layout};
  Fence fence{store, layout, mount};
  Holds holds{store, layout, mount};
  std::atomic<uint64_t> unstored_bytes{};
};

}  // namespace layers::fuse
