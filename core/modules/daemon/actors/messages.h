// What actors add to the daemon subprotocol; see docs/reference/wire.md. Only a node that offers a kind is
// sent these.
#pragma once

#include "core/module/call_record.h"
#include "core/modules/daemon/actors/types.h"
#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

// Every one of them has to allow an effect.
using ActorAuthors = std::vector<Principal>;

// A row that the call's write changes too; see call_claims.h.
struct ActorClaim {
  enum class Kind : uint8_t {
    record = 1,   // a workflow's call
    key = 2,      // a call with an idempotency key
    letter = 3,   // the retry of a dead letter
    mark = 4,     // a one-way call
    overdue = 5,  // a one-way call that waits no longer for a host with its method
  };
  Kind kind = Kind::record;
  Bytes id = {};            // the last part of the row's key; a mark's is the session
  std::string origin = {};  // the actor that tells, or the timer of a dead letter

  // Whether the write requires the row to be as the caller has last seen it.
  bool is_fenced() const { return kind < Kind::mark; }
  static void fields(auto& self, auto& field) {
    field("claim_kind", self.kind, {.min = 1, .max = std::to_underlying(Kind::overdue)});
    field("id", self.id, {.max = kActorKeyBytesMax});
    field("origin", self.origin, kNameField);
  }
};

struct ActorCall {
  static constexpr uint64_t kKind = 24;
  std::string kind = {};
  std::string method = {};
  Bytes arguments = {};
  uint64_t session = 0;
  uint64_t sequence = 0;
  uint64_t floor = 0;                   // the caller has ended its calls to this actor below this one
  WallNs stamp = 0;                     // any number that stays the same while the call may have been applied
  bool repeated = false;                // another transmission may have arrived, or may yet
  bool is_output = false;               // of an actor, which needs no reply
  DurationNs timeout = 0;               // 0: none
  std::vector<std::string> chain = {};  // the actors whose methods wait for it, the outermost first
  module::Headers headers = {};
  ActorAuthors authors = {};            // besides the sender
  codec::Added<ActorClaim> claim = {};  // from kActorClaimVersion on

  bool claims(ActorClaim::Kind wanted) const { return claim && claim->kind == wanted; }
  bool is_fenced() const { return claim && claim->is_fenced(); }
  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("method", self.method, kNameField);
    field("arguments", self.arguments, {.max = kActorDataBytesMax});
    field("session", self.session);
    field("sequence", self.sequence);
    field("floor", self.floor);
    field("stamp", self.stamp, kTimeField);
    field("repeated", self.repeated);
    field("is_output", self.is_output);
    field("timeout", self.timeout, {.max = kTimerDelayMax});
    field("chain", self.chain, {.max = module::kNameBytesMax, .count = kActorChainMax, .text = true});
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("authors", self.authors, {.count = kActorAuthorsMax});
    field("claim", self.claim);
  }
};

// The data of the Reply is an ActorWaits.
struct ActorQuery {
  static constexpr uint64_t kKind = 25;
  std::string kind = {};
  bool deleted = false;  // the host is to read the actor again

  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("deleted", self.deleted);
  }
};

// The caller has given up a call, which is dropped unless it has started. It has the id of that call's
// request, and no answer.
struct ActorCancel {
  static constexpr uint64_t kKind = 26;
  std::string kind = {};
  uint64_t session = 0;
  uint64_t sequence = 0;

  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("session", self.session);
    field("sequence", self.sequence);
  }
};

struct ActorName {
  std::string kind = {};
  std::string name = {};  // KIND/ID

  static ActorName of(const std::string& kind, const std::string& id) { return {kind, kind + '/' + id}; }
  auto operator<=>(const ActorName&) const = default;
  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("name", self.name, kNameField);
  }
};

// The actors that a running method is calling.
struct ActorWaits {
  static constexpr uint64_t kKind = 31;
  std::vector<ActorName> actors = {};

  static void fields(auto& self, auto& field) { field("actors", self.actors, {.count = kActorChainMax}); }
};

// The detail of a host's offer of a kind.
struct ActorOffer {
  static constexpr uint64_t kKind = 32;
  uint32_t version = 0;
  bool cordoned = false;

  static void fields(auto& self, auto& field) {
    field("version", self.version);
    field("cordoned", self.cordoned);
  }
};

}  // namespace aspen::daemon
