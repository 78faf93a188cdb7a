// All that is stored of one actor, and how a call changes it. Sans-I/O.
//
// A call that writes leaves a receipt, so that another transmission of it gets the same reply. The receipts
// are bounded. Forgetting a caller raises the horizon to its highest stamp, and an unknown call with a stamp
// up to the horizon is refused. So the callers' clocks affect only how often that happens.
#pragma once

#include "core/modules/daemon/protocol.h"

namespace aspen::daemon {

inline constexpr size_t kActorProblemBytesMax = 512;  // longer ones are cut

// `actor "kind/id"`, for messages.
std::string actor_label(std::string_view name);
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_actor(const std::string& kind, const std::string& id);

// Without underscores and in lower case, so that `item_count` and `ItemCount` are one name.
std::string fold_name(std::string name);
size_t reply_bytes(const Reply& reply);

// What `ticket` allows, without its author or tags.
Principal rights_of(const crypto::Membership& ticket);
// Unless it is there. At the limit, it replaces the oldest after the first.
void add_author(ActorAuthors& authors, Principal principal);

// A timer, an undelivered output, or an effect that a method has asked for.
struct ActorMessage {
  ActorEffect effect = ActorEffect::publish;
  std::string target = {};  // a channel, a daemon, a kind of actors, or the timer's name
  std::string id = {};      // of the actor to tell; of a postponed timer, the time when it was due
  std::string method = {};
  Bytes data = {};
  WallNs time = 0;  // when a timer is due, or an output was made; in an effect, the delay
  DurationNs period = 0;
  uint64_t number = 0;  // of an output, its sequence number; of a timer, its failed attempts
  module::Headers trace = {};
  ActorAuthors authors = {};
  std::string problem = {};  // why a timer's last run failed, or why an output waits

  // Outputs of one queue keep their order. All channels share one, because a subscription can match several.
  std::pair<ActorEffect, std::string> queue() const {
    return {effect, effect == ActorEffect::publish ? "" : destination()};
  }
  // The channel, daemon or actor.
  std::string destination() const { return effect == ActorEffect::tell ? target + '/' + id : target; }
  static void fields(auto& self, auto& field) {
    field("effect", self.effect, {.min = 1, .max = std::to_underlying(ActorEffect::set_timer)});
    field("target", self.target, kNameField);
    field("id", self.id, kNameField);
    field("method", self.method, kNameField);
    field("data", self.data, {.max = kActorDataBytesMax});
    field("time", self.time, kTimeField);
    field("period", self.period, {.max = kTimerDelayMax});
    field("number", self.number);
    field("trace", self.trace, {.count = module::kHeadersMax});
    field("authors", self.authors, {.count = kActorAuthorsMax});
    field("problem", self.problem, {.max = kActorProblemBytesMax, .text = true});
  }
};

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_actor_effect(const ActorMessage& effect);

struct ActorReceipt {
  uint64_t sequence = 0;
  std::optional<Reply> reply = {};  // none: no longer kept

  static void fields(auto& self, auto& field) {
    field("sequence", self.sequence);
    field("reply", self.reply);
  }
};

struct ActorSession {
  uint64_t id = 0;
  uint64_t floor = 0;
  WallNs stamp = 0;  // the highest
  WallNs time = 0;   // of its last write, by the host's clock
  std::vector<ActorReceipt> receipts = {};

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("floor", self.floor);
    field("stamp", self.stamp, kTimeField);
    field("time", self.time, kTimeField);
    field("receipts", self.receipts, {.count = kActorReceiptsMax});
  }
};

// Names one firing of a timer, with all its retries.
std::string firing_of(const ActorMessage& timer);

struct ActorRow {
  static constexpr uint64_t kKind = 30;
  std::string kind = {};
  uint32_t version = 0;             // of the code that saved the state
  std::optional<Bytes> state = {};  // none: no method has returned yet
  WallNs horizon = 0;
  std::vector<ActorSession> sessions = {};  // the least recently used first
  std::vector<ActorMessage> timers = {};
  std::vector<ActorMessage> outputs = {};
  uint64_t last_output = 0;
  // With timers or outputs, rights_of() the node that wrote the row, which the leader checks. The next host
  // adds it to their authors, so writing a row gains nobody that host's permissions.
  std::optional<Principal> writer = {};

  // The answer to a call that must not run.
  std::optional<Answer> recall(const ActorCall& call) const;
  // Requires: !recall(call). trim() has to follow before the row is stored.
  void remember(const ActorCall& call, const Reply& reply, WallNs now);
  void trim(WallNs now);

  // All or none. Requires: they passed check_actor_effect(). Errors: LIMIT_EXCEEDED.
  Result<> apply(std::vector<ActorMessage> effects, WallNs now);
  // The timer that is due first, or null.
  const ActorMessage* next_timer() const;
  // Removes a timer or moves it to its next time. True if a single timer has failed for the last time.
  bool fire(const std::string& timer, bool failed, WallNs now);
  // Moves a due timer whose method the host lacks, which costs no attempt. Returns how long it has waited.
  DurationNs postpone(const std::string& timer, std::string problem, WallNs now);
  // When a host has to load the actor without a call; kNever if it need not.
  WallNs alarm() const;

  // A node with these rights has read the row, or is about to write it; see `writer`.
  void adopt(const Principal& rights);
  void sign(const Principal& rights);

  static void fields(auto& self, auto& field) {
    field("actor_kind", self.kind, kNameField);
    field("version", self.version);
    field("state", self.state, {.max = kActorStateBytesMax});
    field("horizon", self.horizon, kTimeField);
    field("sessions", self.sessions, {.count = kActorSessionsMax});
    field("timers", self.timers, {.count = kActorPendingMax});
    field("outputs", self.outputs, {.count = kActorPendingMax});
    field("last_output", self.last_output);
    field("writer", self.writer);
  }
};

// AreaRule::authorize_value. Errors: PERMISSION_DENIED.
Result<> authorize_actor_row(const crypto::Membership& who, BytesView value);

}  // namespace aspen::daemon
