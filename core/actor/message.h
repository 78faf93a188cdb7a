// What an actor finds in its mailbox, and how it chooses among it.
//
//   Match::any()                              the oldest message
//   {.tags = {kPing, kPong}}                  the oldest cast with one of these tags
//   {.kinds = kExits}                         the oldest exit
//
// What a Match passes over stays where it is: later receives find it in the order it came.
#pragma once

#include <vector>

#include "core/actor/exit_reason.h"
#include "core/actor/payload.h"
#include "core/actor/types.h"

namespace aspen::actor {

struct Message {
  enum class Kind : uint8_t {
    cast,  // a payload
    exit,  // to an actor that traps exits: a link's other end ended, or somebody called exit()
  };
  Kind kind = Kind::cast;
  ActorId from;       // nobody when the sender is no actor
  ExitReason reason;  // of an exit
  uint64_t tag = 0;   // these three of a cast
  Bytes body;
  Attachment attachment;

  bool is_user() const { return kind == Kind::cast; }
};

using Kinds = uint8_t;
constexpr Kinds kinds_of(Message::Kind kind) {
  return static_cast<Kinds>(1u << static_cast<unsigned>(kind));
}
inline constexpr Kinds kCasts = kinds_of(Message::Kind::cast);
inline constexpr Kinds kExits = kinds_of(Message::Kind::exit);
inline constexpr Kinds kAllKinds = kCasts | kExits;

struct Match {
  std::vector<uint64_t> tags;  // when there are any, only casts with one of them
  Kinds kinds = kAllKinds;
  ActorId from;  // when set, only what comes from it

  static Match any() { return {}; }
  bool operator()(const Message& message) const;
};

}  // namespace aspen::actor
