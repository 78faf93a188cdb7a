// A reusable barrier. Each party has a claim as a member, and another while it waits in a round.
//
// A party that dies, or gives up its wait, breaks the barrier: the waiters, and the other members' later
// arrivals, get BARRIER_BROKEN. So a party that dies between two rounds is noticed too. Parties that join
// afterwards form a new generation.
#pragma once

#include "core/module/steps/object.h"
#include "core/modules/coord/limits.h"

namespace aspen::coord {

// A step's body. Without a generation it joins, and the reply is the sortable() generation. With one it
// arrives, and the outcome is the sortable() round, or empty if the barrier broke.
struct BarrierRequest {
  static constexpr uint64_t kKind = 8;
  uint32_t parties = 1;
  uint64_t generation = 0;

  static void fields(auto& self, auto& field) {
    field("parties", self.parties, {.min = 1, .max = kPartiesMax});
    field("generation", self.generation);
  }
};

extern const Rules kBarrierRules;

}  // namespace aspen::coord
