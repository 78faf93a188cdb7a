// A stack on which any thread can call a function, however little of its own stack is left.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstddef>

namespace aspen::rt {

class SpareStack {
 public:
  static constexpr size_t kBytes = 8U << 20;  // as a thread's; only the pages in use take memory

  SpareStack() = default;
  ~SpareStack();
  SpareStack(const SpareStack&) = delete;
  SpareStack& operator=(const SpareStack&) = delete;

  // False without the address space, and on processors other than x86-64 and AArch64.
  bool reserve();
  // Requires: reserve() has succeeded, and `function` does not throw.
  template <typename F>
  void call(F function) {
    call_raw(&function, [](void* given) { (*static_cast<F*>(given))(); });
  }

 private:
  void call_raw(void* argument, void (*function)(void*));

  char* lowest_ = nullptr;
};

}  // namespace aspen::rt
