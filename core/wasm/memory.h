// A guest's linear memory. It reserves address space for its limit, so it never moves.
//
// Thread safety: any thread, one at a time.
#pragma once

#include <cstddef>

namespace aspen::wasm {

class Memory {
 public:
  Memory() = default;
  ~Memory();
  Memory(const Memory&) = delete;
  Memory& operator=(const Memory&) = delete;

  // All of it is zero. False if there is no address space. Requires: it is the first call.
  bool reserve(size_t capacity);
  // Requires: size() <= `size` <= the capacity.
  void grow(size_t size) { size_ = size; }
  void zero();

  char* data() const { return data_; }
  size_t size() const { return size_; }

 private:
  char* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace aspen::wasm
