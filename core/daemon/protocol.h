// The messages of the daemon subprotocol and the rows that daemons store; see docs/wire.md.
#pragma once

#include <functional>

#include "core/daemon/limits.h"
#include "core/module/access.h"
#include "core/module/codec.h"

namespace aspen::daemon {

inline constexpr codec::Bounds kNameField{.max = module::kNameBytesMax, .text = true};
inline constexpr codec::Bounds kReasonField{.max = kReasonBytesMax, .text = true};

enum class Phase : uint8_t {
  running = 0,
  snapshot = 1,
  transfer = 2,
  restore = 3,
  replay = 4,
  cutover = 5,
  complete = 6,
  recovering = 7,
  stopping = 8,
};

inline const char* to_string(Phase phase) {
  constexpr std::array kNames{"running", "snapshot", "transfer",   "restore", "replay",
                              "cutover", "complete", "recovering", "stopping"};
  return kNames.at(static_cast<size_t>(phase));
}

struct Event {
  static constexpr uint64_t kKind = 1;
  uint64_t life = 0;  // the revision that created the daemon's record
  uint64_t epoch = 0;
  uint64_t session = 0;
  uint64_t since = 0;  // a position that the log had reached before the session began
  uint64_t sequence = 0;
  uint64_t previous = 0;  // must be accepted first; 0: none
  uint64_t floor = 0;     // the sender needs no reply to events below this one
  bool wants_reply = false;
  Bytes data = {};

  static void fields(auto& self, auto& field) {
    field("life", self.life);
    field("epoch", self.epoch);
    field("session", self.session);
    field("since", self.since);
    field("sequence", self.sequence, {.min = 1});
    field("previous", self.previous);
    field("floor", self.floor);
    field("wants_reply", self.wants_reply);
    field("data", self.data, {.max = kEventBytesMax});
  }
};

struct Spawn {
  static constexpr uint64_t kKind = 2;
  std::string kind;
  uint64_t nonce = 0;  // lets a caller that lost the answer recognize its daemon
  DurationNs timeout = 0;

  static void fields(auto& self, auto& field) {
    field("daemon_kind", self.kind, kNameField);
    field("nonce", self.nonce);
    field("timeout", self.timeout, {.max = kControlTimeMax});
  }
};

struct Subscribe {
  static constexpr uint64_t kKind = 3;
  std::string pattern;

  static void fields(auto& self, auto& field) { field("pattern", self.pattern, kNameField); }
};

struct Migrate {
  static constexpr uint64_t kKind = 4;
  NodeId target;
  DurationNs timeout = 0;

  static void fields(auto& self, auto& field) {
    field("target", self.target);
    field("timeout", self.timeout, {.max = kControlTimeMax});
  }
};

// From the source of a migration to its target: carry out one phase.
struct Step {
  static constexpr uint64_t kKind = 5;
  Phase phase = Phase::restore;
  uint64_t migration = 0;  // Record::migration
  uint64_t position = 0;   // that the source has processed

  static void fields(auto& self, auto& field) {
    field("phase", self.phase,
          {.min = std::to_underlying(Phase::restore), .max = std::to_underlying(Phase::cutover)});
    field("migration", self.migration, {.min = 1});
    field("position", self.position);
  }
};

using Command = std::variant<Event, Spawn, Subscribe, Migrate, Step>;

struct Request {
  static constexpr uint64_t kKind = 1;
  uint64_t id = 0;
  std::string name;
  Command command;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("name", self.name, kNameField);
    field("command", self.command);
  }
};

// The final outcome of a request.
struct Reply {
  static constexpr uint64_t kKind = 1;
  Bytes data = {};
  std::optional<Error> error = {};

  static void fields(auto& self, auto& field) {
    field("data", self.data, {.max = kEventBytesMax});
    field("error", self.error);
  }
};

// Look the host up and ask again.
struct Retry {
  static constexpr uint64_t kKind = 2;
  std::string reason;
  bool maybe_applied = false;

  static void fields(auto& self, auto& field) {
    field("reason", self.reason, kReasonField);
    field("maybe_applied", self.maybe_applied);
  }
};

// The event was refused because its session may have been evicted.
struct Expired {
  static constexpr uint64_t kKind = 3;
  uint64_t position = 0;  // Event::since for a new session

  static void fields(auto& self, auto& field) { field("position", self.position); }
};

struct Moved {
  static constexpr uint64_t kKind = 4;
  uint64_t epoch = 0;
  DurationNs pause = 0;

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("pause", self.pause);
  }
};

using Answer = std::variant<Reply, Retry, Expired, Moved>;
using Respond = std::move_only_function<void(Answer)>;

struct Response {
  static constexpr uint64_t kKind = 2;
  uint64_t id = 0;
  Answer answer;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("answer", self.answer);
  }
};

using Frame = std::variant<Request, Response>;

// Stored rows follow. The kind is a row's format version: a changed layout takes a new kind.

// Epoch and number identify a checkpoint's chunks. Epoch 0: there is no checkpoint yet.
struct CheckpointId {
  uint64_t epoch = 0;
  uint64_t number = 0;
  uint64_t position = 0;  // of the last input that it includes

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("number", self.number);
    field("position", self.position);
  }
};

struct Record {
  static constexpr uint64_t kKind = 1;
  std::string kind;
  uint64_t nonce = 0;
  NodeId host = {};  // of this epoch; it hosts the daemon only while the Owner row exists
  uint64_t epoch = 0;
  uint64_t restart_epoch = 0;  // the latest that did not begin with a migration
  Phase phase = Phase::running;
  uint64_t migration = 0;  // a random id while one is before its cutover; otherwise 0
  CheckpointId checkpoint = {};
  std::vector<std::string> subscriptions = {};
  std::optional<Error> failure = {};  // of the latest attempt to restart it

  static void fields(auto& self, auto& field) {
    field("daemon_kind", self.kind, kNameField);
    field("nonce", self.nonce);
    field("host", self.host);
    field("epoch", self.epoch);
    field("restart_epoch", self.restart_epoch);
    field("phase", self.phase, {.max = std::to_underlying(Phase::stopping)});
    field("migration", self.migration);
    field("checkpoint", self.checkpoint);
    field("subscriptions", self.subscriptions,
          {.max = module::kNameBytesMax, .count = kSubscriptionsMax, .text = true});
    field("failure", self.failure);
  }
};

// The fencing token, attached to the host's lease. Every write of an instance compares it. It names the
// instance as well as the epoch, because epochs start again when a name is stopped and spawned.
struct Owner {
  static constexpr uint64_t kKind = 2;
  NodeId host;
  uint64_t session = 0;
  uint64_t instance = 0;
  uint64_t epoch = 0;

  bool operator==(const Owner&) const = default;
  static void fields(auto& self, auto& field) {
    field("host", self.host);
    field("session", self.session);
    field("instance", self.instance);
    field("epoch", self.epoch);
  }
};

// One numbered stream of inputs: a sender's session, or a publisher's session on one subscription.
struct Origin {
  NodeId node;
  uint64_t session = 0;
  uint64_t since = 0;
  uint64_t subscription = 0;  // counts Record::subscriptions from 1; 0: a sender

  auto operator<=>(const Origin&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("session", self.session);
    field("since", self.since);
    field("subscription", self.subscription);
  }
};

struct Input {
  Origin origin;
  uint64_t sequence = 0;
  uint64_t floor = 0;
  bool wants_reply = false;
  std::string channel = {};
  uint64_t missed = 0;
  Bytes data = {};

  size_t cost() const { return data.size() + channel.size() + kItemOverheadBytes; }
  static void fields(auto& self, auto& field) {
    field("origin", self.origin);
    field("sequence", self.sequence);
    field("floor", self.floor);
    field("wants_reply", self.wants_reply);
    field("channel", self.channel, kNameField);
    field("missed", self.missed);
    field("data", self.data, {.max = kEventBytesMax});
  }
};

struct Batch {
  static constexpr uint64_t kKind = 3;
  uint64_t epoch = 0;
  uint64_t first = 0;  // the position of the first input
  std::vector<Input> inputs = {};

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("first", self.first, {.min = 1});
    field("inputs", self.inputs, {.count = kBatchBytes / kItemOverheadBytes});
  }
};

// Where in the log one input is.
struct Mark {
  Origin origin;
  uint64_t sequence = 0;
  uint64_t position = 0;
  uint64_t epoch = 0;

  static void fields(auto& self, auto& field) {
    field("origin", self.origin);
    field("sequence", self.sequence);
    field("position", self.position);
    field("epoch", self.epoch);
  }
};

struct KeptReply {
  Mark input;
  Reply reply;

  static void fields(auto& self, auto& field) {
    field("input", self.input);
    Reply::fields(self.reply, field);
  }
};

struct Checkpoint {
  static constexpr uint64_t kKind = 4;
  uint64_t position = 0;
  uint64_t horizon = 0;
  std::vector<Mark> senders = {};
  std::vector<KeptReply> replies = {};
  Bytes state = {};

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("horizon", self.horizon);
    field("senders", self.senders, {.count = kSendersMax});
    field("replies", self.replies, {.count = kRepliesBytesMax / kItemOverheadBytes});
    field("state", self.state, {.max = kStateBytesMax});
  }
};

using Row = std::variant<Record, Owner, Batch, Checkpoint>;

}  // namespace aspen::daemon
