// The id of an actor in a System. It is drawn from a counter that starts at 1 and is never used again, so
// that what is kept of an actor that has ended can never be taken for another.
#pragma once

#include <compare>
#include <cstdint>

namespace aspen::actor {

struct ActorId {
  uint64_t value = 0;
  auto operator<=>(const ActorId&) const = default;
  // False for nobody.
  explicit operator bool() const { return value != 0; }
};

}  // namespace aspen::actor
