// Pins of a named store's transactions. Blobs' entries are in the default store, so each takes three steps:
//
// 1. The client adds a hold, a permanent pin of its own name, by an ordinary PinStep in the default store.
// 2. The transaction commits with a DeferredPin, which adds a row to the named store's outbox.
// 3. The store's leader forwards the outbox in order. A SettledPin turns the hold into the pin.
//
// So a blob has a hold or its pin whenever a key can name it, and an unpin follows its commit. A hold whose
// commit never came is removed once the store's floor has passed it, because no commit can use it then.
// core/modules/stores/pin_*.cc take these steps.
//
// Members of two releases apply the same log: never change the effect of a step. Thread safety: none; values.
#pragma once

#include "core/modules/blob/pin_step.h"

namespace aspen::blob {

// Of a commit whose holds the floor has passed.
inline constexpr Code kHoldEnded = Code::NOT_FOUND;

struct DeferredPin {
  static constexpr uint64_t kKind = 33;
  std::string pin;  // with the store's mark
  DurationNs ttl = 0;
  bool remove = false;
  uint64_t hold = 0;     // random
  uint64_t held_at = 0;  // the default store's revision that added the hold

  static void fields(auto& self, auto& field) {
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
    field("remove", self.remove);
    field("hold", self.hold);
    field("held_at", self.held_at);
  }
};

// Its key has the revision and the step's place in the transaction.
struct OutboxRow {
  static constexpr uint64_t kKind = 34;
  std::string digest;
  DeferredPin step;

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    DeferredPin::fields(self.step, field);
  }
};

// Does nothing unless the blob has the hold, which was subject to permissions, quotas and limits.
struct SettledPin {
  static constexpr uint64_t kKind = 35;
  std::string pin;
  DurationNs ttl = 0;
  uint64_t hold = 0;

  static void fields(auto& self, auto& field) {
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
    field("hold", self.hold);
  }
};

// NAME@hold=HEX@store=S, for the pin NAME@store=S.
std::string hold_name(std::string_view pin, uint64_t hold);
// NAME, if `name`, which has no store's mark, is that of a hold.
std::optional<std::string_view> held_name(std::string_view name);

Bytes outbox_key(uint64_t revision);
// Requires: `key` is an outbox row's.
uint64_t outbox_revision(BytesView key);
// In a named store. Its value is a sortable revision of the default store.
Bytes floor_key();

// The parts of kPinStep for these two steps.
Result<> admit(const crypto::Membership& who, const DeferredPin& step);
Result<> admit(const crypto::Membership& who, const SettledPin& step);
Result<> run(kv::StepContext& context, const kv::Op& op, const DeferredPin& step);
Result<> run(kv::StepContext& context, const kv::Op& op, const SettledPin& step);

}  // namespace aspen::blob
