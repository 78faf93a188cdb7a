#include "core/wasm/memory.h"

#include <sys/mman.h>

#include <cstring>

namespace aspen::wasm {

Memory::~Memory() {
  if (data_ != nullptr) ::munmap(data_, capacity_);
}

bool Memory::reserve(size_t capacity) {
  void* mapped =
      ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (mapped == MAP_FAILED) return false;
  data_ = static_cast<char*>(mapped);
  capacity_ = capacity;
  // Or the first byte that a small guest touches could cost it 2 MiB.
  ::madvise(data_, capacity_, MADV_NOHUGEPAGE);
  return true;
}

void Memory::zero() {
  if (size_ > 0 && ::madvise(data_, size_, MADV_DONTNEED) != 0) std::memset(data_, 0, size_);
}

}  // namespace aspen::wasm
