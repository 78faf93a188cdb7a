#include "layers/fuse/blob_cache.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kCachedBlobsMax = 24;
// Less than two chunks, so whole chunks bypass it, and it keeps only what random reads have fetched.
constexpr uint64_t kNodeCacheBytes = 7 << 20;

}  // namespace

BlobCache::BlobCache(Store& store) : store_(store) {
  store.wait(store.node.blob_configure({.cache_bytes = kNodeCacheBytes}));
}

// An Op without a result type, because taking the result as a string would copy it for each read.
BlobCache::Fetch BlobCache::start(const Chunk& chunk, uint64_t offset, uint64_t size) const {
  aspen::detail::Pending pending =
      store_.node.blob_get(chunk.digest, offset, size, {store_.options().timeout});
  return std::make_shared<const aspen::Op<>>(std::move(pending));
}

Bytes BlobCache::finish(const Fetch& fetch, uint64_t offset, uint64_t size) {
  store_.wait(*fetch);
  size_t fetched = 0;
  const auto* data = reinterpret_cast<const char*>(aspen_op_reply(fetch->handle(), &fetched));
  if (fetched < offset + size) throw Errno(EIO, "a blob is shorter than its chunk");
  return {fetch, {data + offset, size}};
}

BlobCache::Fetch BlobCache::find(const Chunk& chunk) {
  const auto found = std::ranges::find_if(cached_, [&](const Cached& each) {
    return each.digest == chunk.digest && each.bytes >= chunk.blob_bytes;
  });
  if (found == cached_.end()) return nullptr;
  if (found->fetch->done() && !found->fetch->result()) {
    cached_.erase(found);
    return nullptr;
  }
  cached_.splice(cached_.begin(), cached_, found);
  return found->fetch;
}

void BlobCache::prefetch(const Chunk& chunk) {
  const std::lock_guard lock(mutex_);
  if (chunk.blob_bytes == 0 || find(chunk)) return;
  cached_.push_front({chunk.digest, chunk.blob_bytes, start(chunk, 0, chunk.blob_bytes)});
  if (cached_.size() > kCachedBlobsMax) cached_.pop_back();
}

void BlobCache::evict(const Chunk& chunk) {
  const std::lock_guard lock(mutex_);
  std::erase_if(cached_, [&](const Cached& each) { return each.digest == chunk.digest; });
}

Bytes BlobCache::read(const Chunk& chunk, uint64_t offset, uint64_t size) {
  std::unique_lock lock(mutex_);
  const Fetch whole = find(chunk);
  lock.unlock();
  return whole ? finish(whole, offset, size) : finish(start(chunk, offset, size), 0, size);
}

}  // namespace layers::fuse
