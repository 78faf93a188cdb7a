#include "core/rt/frame_cache.h"

#include "core/rt/limits.h"

namespace aspen::rt {

// Its end is the thread's.
struct FrameCache::Owner {
  static inline thread_local bool ended = false;
  ~Owner() {
    ended = true;
    delete current_;
    current_ = nullptr;
  }
};

bool FrameCache::make_current() noexcept {
  if (Owner::ended) return false;
  static thread_local Owner owner;
  current_ = new (std::nothrow) FrameCache;
  return current_ != nullptr;
}

FrameCache::~FrameCache() {
  for (Bin& bin : bins_) {
    while (Block* block = bin.first) {
      bin.first = block->next;
      ::operator delete(block);
    }
  }
}

std::array<std::atomic<FrameCache::Block*>, FrameCache::kSlots>& FrameCache::slots_of(size_t size) {
  constinit static std::array<std::array<std::atomic<Block*>, kSlots>, kBlockMax / kStep> slots{};
  return slots[bin_of(size)];
}

void* FrameCache::allocate_handed(size_t size) {
  if (!kEnabled || size > kBlockMax || (current_ == nullptr && !make_current())) return allocate(size);
  Bin& bin = current_->bins_[bin_of(size)];
  for (std::atomic<Block*>& slot : slots_of(size)) {
    if (bin.first != nullptr) break;
    if (slot.load(std::memory_order_relaxed) == nullptr) continue;
    if (Block* list = slot.exchange(nullptr, std::memory_order_acquire)) bin = {list, limits::kFramesKept};
  }
  return allocate(size);
}

void FrameCache::free_handed(void* memory, size_t size) noexcept {
  if (!kEnabled || size > kBlockMax || current_ == nullptr) return free(memory, size);
  Bin& bin = current_->bins_[bin_of(size)];
  for (std::atomic<Block*>& slot : slots_of(size)) {
    if (bin.count != limits::kFramesKept) break;
    Block* none = nullptr;
    if (slot.load(std::memory_order_relaxed) != nullptr) continue;
    if (slot.compare_exchange_strong(none, bin.first, std::memory_order_release)) bin = {};
  }
  free(memory, size);
}

size_t FrameCache::kept() {
  size_t count = 0;
  if (current_ == nullptr) return count;
  for (const Bin& bin : current_->bins_) count += bin.count;
  return count;
}

}  // namespace aspen::rt
