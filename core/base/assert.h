// Assertions state our own invariants; they stay on in release builds. Input from a user, peer or disk
// is never asserted, it is refused with an error.
//
// A failed assertion throws Panic, which a task contains and reports at its join (rt::Outcome). It never
// crosses the C ABI.
#pragma once

#include <stdexcept>
#include <string>

#include "core/base/buggify.h"
#include "core/base/mutant.h"

namespace aspen {

class Panic : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

// Null outside the lab. It hears of each failed assertion and each contained exception.
inline void (*panic_hook)(const char* text) = nullptr;

[[noreturn]] void panic(const char* expression, const char* file, int line);

}  // namespace aspen

#define ASPEN_ASSERT(expression) \
  (static_cast<bool>(expression) ? void(0) : ::aspen::panic(#expression, __FILE__, __LINE__))

// Evaluated only in the engine's tests and in the lab. It is for replicated rules, where a panic would stop
// every replica at the same entry, and for checks that cost too much. The expression must have no effect.
#define ASPEN_TEST_ASSERT(expression)                                                            \
  (!(ASPEN_IN_TEST_PROGRAM || ::aspen::buggify_hook != nullptr) || static_cast<bool>(expression) \
       ? void(0)                                                                                 \
       : ::aspen::panic(#expression, __FILE__, __LINE__))
