// A step is one operation on one named coordination object. It travels as an operation of a store
// transaction, so it is applied exactly once, and atomically with the other operations.
//
// This file also has the rows that all kinds of objects share:
//
//   Area::coord        name                              Header
//   Area::coord_lease  lease, number, name               Claim
//   Area::coord_line   name, 0, "w", position, claim id  a waiting claim's place in line
//   Area::coord_line   name, 0, "h", token               a lock holder's lease (lock_rules.cc)
//   Area::coord_line   0                                 the stored bytes of all objects
//   Area::coord_timer  time, name                        an object's due time
//   Area::coord_timer  0, lease                          an ended lease that still has claims
#pragma once

#include "core/base/codes.h"
#include "core/kv/transaction.h"
#include "core/module/codec.h"

namespace aspen::coord {

enum class Kind : uint8_t {
#define ASPEN_STEP_KIND(id, number, name) id = (number),
#include "core/module/steps/step_kinds.def"
};
inline constexpr const char* kKindNames[] = {
#define ASPEN_STEP_KIND(id, number, name) name,
#include "core/module/steps/step_kinds.def"
};
inline constexpr codec::Bounds kKindBounds{.min = 1, .max = std::size(kKindNames)};
const char* to_string(Kind kind);

// Chosen by the client, so that it can withdraw a claim whose reply it never saw.
struct ClaimId {
  kv::LeaseId lease = 0;
  uint64_t number = 0;

  auto operator<=>(const ClaimId&) const = default;
  static void fields(auto& self, auto& field) {
    field("lease", self.lease);
    field("number", self.number);
  }
};

// A client's stake in an object, which ends with its lease: a place in line, or something that it holds.
struct Claim {
  static constexpr uint64_t kKind = 2;
  ClaimId id;
  uint64_t position = 0;  // the log index at which it was made
  bool waiting = false;
  Bytes data;  // defined by the kind: while waiting the request, then the outcome
  // The leader drops the claim unless its client asks for it soon after the grant (step_service.h).
  bool provisional = false;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("position", self.position);
    field("waiting", self.waiting);
    field("data", self.data);
    field("provisional", self.provisional);
  }
};

struct Header {
  static constexpr uint64_t kKind = 1;
  Kind kind = Kind::lock;
  Bytes state;  // defined by the kind
  WallNs due = 0;
  uint64_t claims = 0;
  uint64_t waiters = 0;  // of those
  uint64_t front = 0;    // no waiter has a lower position, so scans start behind the tombstones
  uint64_t bytes = 0;    // stored in its other rows

  bool operator==(const Header&) const = default;
  static void fields(auto& self, auto& field) {
    field("kind", self.kind, kKindBounds);
    field("state", self.state);
    field("due", self.due);
    field("claims", self.claims);
    field("waiters", self.waiters);
    field("front", self.front);
    field("bytes", self.bytes);
  }
};

// A Header::state. That of a new object is `initial`.
template <typename State>
Result<State> decode_state(BytesView state, State initial = {}) {
  if (state.empty()) return initial;
  return codec::decode<State>(state, "object state");
}

struct Step {
  enum class Action : uint8_t {
    apply = 1,  // Rules::apply
    drop = 2,   // removes the claim, then Rules::abandoned; the reply is empty if it was lost before
    fence = 3,  // FENCED unless the token in `claim.number` holds the object, whatever its kind
    erase = 4,  // Rules::erase, for `admin` only; the reply is empty while more remains
  };
  static constexpr uint64_t kKind = 3;
  Kind kind = Kind::lock;
  std::string name;  // encoded as the operation's key
  Bytes body = {};   // defined by the kind
  ClaimId claim = {};
  Action action = Action::apply;

  static void fields(auto& self, auto& field) {
    field("kind", self.kind, kKindBounds);
    field("action", self.action, {.min = 1, .max = 4});
    field("claim", self.claim);
    field("body", self.body);
  }
};

struct StepReply {
  static constexpr uint64_t kKind = 4;
  bool waiting = false;  // the step has put its claim in line
  Bytes data;

  static void fields(auto& self, auto& field) {
    field("waiting", self.waiting);
    field("data", self.data);
  }
};

// For a transaction of either keyspace. The encoded step and its reply are limited like values.
kv::Op to_op(const Step& step);
// Errors: PROTOCOL, and those of module::check_name.
Result<Step> to_step(const kv::Op& op);
// The same without a name or a body, which it does not copy. Empty for any other operation.
std::optional<Step> step_head(const kv::Op& op);
Step fence_step(std::string name, uint64_t token);

// Eight big-endian bytes, which sort as the numbers do.
Bytes sortable(uint64_t number);
// Reads the first eight bytes.
uint64_t from_sortable(BytesView bytes);
Bytes header_key(std::string_view name);
Bytes stored_bytes_key();
Bytes claim_key(ClaimId id, std::string_view name);
Bytes timer_key(WallNs time, BytesView rest);
// For messages: lock "report".
std::string describe(Kind kind, std::string_view name);
// Errors: WRONG_KIND, naming both kinds.
Result<> check_kind(std::string_view name, Kind actual, Kind wanted);

}  // namespace aspen::coord
