// Who in the program has started an operation (aspen_set_origin). 0 means none, or not known.
#pragma once

#include <compare>
#include <cstdint>

namespace aspen::rt {

struct Origin {
  uint64_t handler = 0;  // of a call, job, item or event
  uint64_t task = 0;     // a thread or a coroutine, which does one thing at a time

  auto operator<=>(const Origin&) const = default;
};

}  // namespace aspen::rt
