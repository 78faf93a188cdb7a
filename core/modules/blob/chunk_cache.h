// Verified chunks in memory; the least recently used one is evicted first.
//
// Thread safety: none; the engine thread.
#pragma once

#include <list>
#include <map>
#include <memory>

#include "core/base/bytes.h"
#include "core/base/memory_budget.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {

class ChunkCache {
 public:
  using Key = std::pair<std::string, size_t>;  // digest and chunk number

  uint64_t bytes() const { return bytes_; }
  uint64_t bytes_max() const { return bytes_max_; }
  void set_bytes_max(uint64_t bytes) {
    bytes_max_ = bytes;
    evict();
  }

  std::shared_ptr<Bytes> find(const Key& key) {
    const auto found = places_.find(key);
    if (found == places_.end()) return nullptr;
    order_.splice(order_.end(), order_, found->second);
    return found->second->second;
  }

  void insert(const Key& key, std::shared_ptr<Bytes> chunk) {
    if (places_.contains(key)) return;
    bytes_ += chunk->size() + kOverheadBytes;
    places_[key] = order_.emplace(order_.end(), key, std::move(chunk));
    evict();
  }

 private:
  static constexpr size_t kOverheadBytes = 512;
  using Order = std::list<std::pair<Key, std::shared_ptr<Bytes>>>;

  void evict() {
    for (; bytes_ > bytes_max_; order_.pop_front()) {
      bytes_ -= order_.front().second->size() + kOverheadBytes;
      places_.erase(order_.front().first);
    }
  }

  Order order_;
  std::map<Key, Order::iterator> places_;
  uint64_t bytes_ = 0;
  uint64_t bytes_max_ = fit_memory(MemoryPart::buffer, kCacheBytes);
};

}  // namespace aspen::blob
