#include "core/net/quic_memory.h"

#include <cstdlib>
#include <cstring>

namespace aspen::net {
namespace {

struct alignas(std::max_align_t) BlockHeader {
  size_t size;
};

void* counted_realloc(void* block, size_t size, void* total) {
  BlockHeader* old = block != nullptr ? static_cast<BlockHeader*>(block) - 1 : nullptr;
  const size_t old_size = old != nullptr ? old->size : 0;
  auto* header = static_cast<BlockHeader*>(std::realloc(old, sizeof(BlockHeader) + size));
  if (header == nullptr) return nullptr;
  header->size = size;
  *static_cast<size_t*>(total) += size - old_size;
  return header + 1;
}

void* counted_malloc(size_t size, void* total) {
  return counted_realloc(nullptr, size, total);
}

void* counted_calloc(size_t count, size_t size, void* total) {
  void* block = counted_malloc(count * size, total);
  return block != nullptr ? std::memset(block, 0, count * size) : nullptr;
}

void counted_free(void* block, void* total) {
  if (block == nullptr) return;
  BlockHeader* header = static_cast<BlockHeader*>(block) - 1;
  *static_cast<size_t*>(total) -= header->size;
  std::free(header);
}

}  // namespace

QuicMemory::QuicMemory()
    : allocator_{&bytes_, counted_malloc, counted_free, counted_calloc, counted_realloc} {}

}  // namespace aspen::net
