// A guest's linear memory and its call stack.
//
// Unmapping interrupts every other running thread of the process, which costs more than starting a guest. So
// up to kSpareMappingsMax mappings of each kind are kept for later guests.
//
// Thread safety: any thread, one at a time.
#pragma once

#include <cstddef>
#include <span>

#include "core/modules/wasm/wasmtime.h"

namespace aspen::wasm {

// It reserves address space for its limit, so it never moves.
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

  char* data() const { return reserved_.data(); }
  size_t size() const { return size_; }

 private:
  std::span<char> reserved_;
  size_t size_ = 0;
};

// A wt::StackCreator's function. `api` is the wt::Wasmtime.
wt::Failure* create_stack(void* api, size_t size, bool zeroed, wt::Stack* stack) noexcept;

}  // namespace aspen::wasm
