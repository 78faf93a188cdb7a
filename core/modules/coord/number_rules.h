// Counters, sequences and rate limiters. The state of each, and every reply, is one sortable() number.
#pragma once

#include "core/module/steps/object.h"

namespace aspen::coord {

// The reply is the new value.
struct CounterRequest {
  static constexpr uint64_t kKind = 10;
  enum class Action : uint8_t { add = 1, set = 2, erase = 3 } action = Action::add;
  uint64_t number = 0;  // two's complement

  static void fields(auto& self, auto& field) {
    field("action", self.action, {.min = 1, .max = 3});
    field("number", self.number);
  }
};

// The reply is the first of `count` consecutive numbers.
struct SequenceRequest {
  static constexpr uint64_t kKind = 11;
  uint32_t count = 1;

  static void fields(auto& self, auto& field) { field("count", self.count, {.min = 1}); }
};

// A token bucket, stored as the time at which it is full again (the generic cell rate algorithm). The reply
// is the delay until the tokens are available. They are reserved unless that exceeds `delay_max`, so callers
// are served in log order.
struct RateRequest {
  static constexpr uint64_t kKind = 12;
  DurationNs interval = kSecond;  // per token
  uint32_t burst = 1;
  uint32_t count = 1;
  DurationNs delay_max = 0;

  static void fields(auto& self, auto& field) {
    field("interval", self.interval);
    field("burst", self.burst);
    field("count", self.count);
    field("delay_max", self.delay_max);
  }
};

extern const Rules kCounterRules;
extern const Rules kSequenceRules;
extern const Rules kRateLimiterRules;

}  // namespace aspen::coord
