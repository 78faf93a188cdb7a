#include "core/modules/wasm/memory.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <mutex>
#include <vector>

#include "core/modules/wasm/limits.h"

namespace aspen::wasm {
namespace {

constexpr size_t kStackGuardBytes = 64U << 10;
// Up to this size, writing zeros is cheaper than new pages.
constexpr size_t kRecycledBytesMax = 512U << 10;

class Spares {
 public:
  // Empty if there is no address space.
  std::span<char> take(size_t size, size_t guard_bytes) {
    {
      const std::lock_guard lock(mutex_);
      const auto found = std::ranges::find(kept_.rbegin(), kept_.rend(), size, &std::span<char>::size);
      if (found != kept_.rend()) {
        const std::span<char> mapping = *found;
        kept_.erase(std::next(found).base());
        return mapping;
      }
    }
    void* mapped =
        ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (mapped == MAP_FAILED) return {};
    // Or the first byte that a small guest touches could cost it 2 MiB.
    ::madvise(mapped, size, MADV_NOHUGEPAGE);
    if (guard_bytes == 0 || ::mprotect(mapped, guard_bytes, PROT_NONE) == 0)
      return {static_cast<char*>(mapped), size};
    ::munmap(mapped, size);
    return {};
  }

  void keep(std::span<char> mapping) {
    std::unique_lock lock(mutex_);
    kept_.push_back(mapping);
    if (kept_.size() <= kSpareMappingsMax) return;
    const std::span<char> oldest = kept_.front();
    kept_.erase(kept_.begin());
    lock.unlock();
    ::munmap(oldest.data(), oldest.size());
  }

 private:
  std::mutex mutex_;
  std::vector<std::span<char>> kept_;
};

// Never destroyed: guests may still run while the process exits.
Spares& spare_memories() {
  static auto* const spares = new Spares;
  return *spares;
}
Spares& spare_stacks() {
  static auto* const spares = new Spares;
  return *spares;
}

}  // namespace

Memory::~Memory() {
  if (reserved_.empty()) return;
  if (size_ > kRecycledBytesMax) {
    ::munmap(data(), reserved_.size());
    return;
  }
  zero();
  spare_memories().keep(reserved_);
}

bool Memory::reserve(size_t capacity) {
  reserved_ = spare_memories().take(capacity, 0);
  return !reserved_.empty();
}

void Memory::zero() {
  if (size_ <= kRecycledBytesMax || ::madvise(data(), size_, MADV_DONTNEED) != 0)
    std::memset(data(), 0, size_);
}

// A guest cannot read its call stack, so Wasmtime never asks for a zeroed one.
wt::Failure* create_stack(void* api, size_t size, bool /*zeroed*/, wt::Stack* stack) noexcept {
  using Mapping = std::span<char>;
  const Mapping mapping = spare_stacks().take(kStackGuardBytes + size, kStackGuardBytes);
  if (mapping.empty()) return static_cast<const wt::Wasmtime*>(api)->wasmtime_error_new("no address space");
  const auto top = [](void* data, size_t* usable) {
    const Mapping whole = *static_cast<Mapping*>(data);
    *usable = whole.size() - kStackGuardBytes;
    return whole.data() + whole.size();
  };
  const auto give_back = [](void* data) {
    spare_stacks().keep(*std::unique_ptr<Mapping>(static_cast<Mapping*>(data)));
  };
  *stack = {new Mapping(mapping), top, give_back};
  return nullptr;
}

}  // namespace aspen::wasm
