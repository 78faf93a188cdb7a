#include "core/rt/spare_stack.h"

#include <sys/mman.h>

#include "core/base/mutant.h"

// Calls function(argument) with the stack pointer at `top`. swapcontext(3) would cost two system calls, and
// makes AddressSanitizer warn in the programs that use it.
extern "C" void aspen_rt_call_on_stack(void* argument, void (*function)(void*), void* top);

#if defined(__x86_64__)
#define ASPEN_CALL_ON_STACK                                    \
  "push %rbp; .cfi_def_cfa_offset 16; .cfi_offset %rbp, -16\n" \
  "mov %rsp, %rbp; .cfi_def_cfa_register %rbp\n"               \
  "mov %rdx, %rsp; call *%rsi\n"                               \
  "leave; .cfi_def_cfa %rsp, 8\n"
#elif defined(__aarch64__)
#define ASPEN_CALL_ON_STACK                                                                     \
  "stp x29, x30, [sp, -16]!; .cfi_def_cfa_offset 16; .cfi_offset 29, -16; .cfi_offset 30, -8\n" \
  "mov x29, sp; .cfi_def_cfa_register 29\n"                                                     \
  "mov sp, x2; blr x1; mov sp, x29\n"                                                           \
  "ldp x29, x30, [sp], 16; .cfi_def_cfa 31, 0; .cfi_restore 29; .cfi_restore 30\n"
#endif

#ifdef ASPEN_CALL_ON_STACK
asm(".pushsection .text; .p2align 4\n"
    ".globl aspen_rt_call_on_stack; .hidden aspen_rt_call_on_stack; .type aspen_rt_call_on_stack, %function\n"
    "aspen_rt_call_on_stack: .cfi_startproc\n" ASPEN_CALL_ON_STACK
    "ret; .cfi_endproc\n"
    ".size aspen_rt_call_on_stack, . - aspen_rt_call_on_stack; .popsection");
#endif

namespace aspen::rt {

SpareStack::~SpareStack() {
  if (lowest_ != nullptr) munmap(lowest_, kBytes);
}

bool SpareStack::reserve() {
#ifdef ASPEN_CALL_ON_STACK
  constexpr size_t kGuardBytes = 64U << 10;
  constexpr int kFlags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK;
  if (lowest_ != nullptr) return true;
  void* mapped = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, kFlags, -1, 0);
  if (mapped == MAP_FAILED) return false;
  lowest_ = static_cast<char*>(mapped);
  mprotect(lowest_, kGuardBytes, PROT_NONE);
#endif
  return lowest_ != nullptr;
}

void SpareStack::call_raw(void* argument, void (*function)(void*)) {
#ifdef ASPEN_CALL_ON_STACK
  if (!ASPEN_MUTANT("rt-borrower-uses-own-stack"))
    return aspen_rt_call_on_stack(argument, function, lowest_ + kBytes);
#endif
  function(argument);
}

}  // namespace aspen::rt
