// The messages of the daemon subprotocol; see docs/reference/wire.md.
#pragma once

#include <functional>

#include "core/modules/daemon/actors/messages.h"
#include "core/modules/daemon/placement/consult.h"
#include "core/modules/daemon/signing/statements.h"

namespace aspen::daemon {

inline constexpr uint32_t kHeadersVersion = 2;  // of the subprotocol
inline constexpr uint32_t kActorCancelVersion = 3;
inline constexpr uint32_t kCallTimeoutVersion = 3;
inline constexpr uint32_t kActorClaimVersion = 3;
inline constexpr uint32_t kLifeVersion = 3;
inline constexpr uint32_t kKeptWorkVersion = 4;
inline constexpr uint32_t kProgressVersion = 5;  // the host reads that row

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
  std::optional<Source> source = {};           // of a daemon's output
  codec::Added<module::Headers> headers = {};  // from kHeadersVersion on
  codec::Added<DurationNs> timeout = {};       // of a call, from kCallTimeoutVersion on; only with `headers`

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
    field("source", self.source);
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("timeout", self.timeout, {.min = 1, .max = kControlTimeMax});
  }
};

// What a sender has for an event besides its data.
struct Envelope {
  std::optional<Source> source = {};
  module::Headers headers = {};
  bool needs_headers = false;  // it fails rather than arrive without them
  uint64_t life = 0;           // that the daemon must have; 0: any
};

struct Spawn {
  static constexpr uint64_t kKind = 2;
  Record record;  // its nonce lets a caller that lost the answer recognize its daemon
  DurationNs timeout = 0;

  static void fields(auto& self, auto& field) {
    Record::fields(self.record, field);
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

// Asks for Statistics.
struct Inspect {
  static constexpr uint64_t kKind = 6;
  uint64_t epoch = 0;  // that the instance must have; 0: any

  static void fields(auto& self, auto& field) { field("epoch", self.epoch); }
};

// Asks for a new checkpoint.
struct Save {
  static constexpr uint64_t kKind = 7;
  DurationNs timeout = 0;

  static void fields(auto& self, auto& field) { field("timeout", self.timeout, {.max = kControlTimeMax}); }
};

// Asks a member for an Attestation, which is the Reply's data. From cluster version 5 on.
struct Attest {
  static constexpr uint64_t kKind = 8;
  uint64_t life = 0;
  Claim claim = {};

  static void fields(auto& self, auto& field) {
    field("life", self.life, {.min = 1});
    field("claim", self.claim);
  }
};

// Asks the host of a signed daemon for a Summary, which is the Reply's data.
struct Summarize {
  static constexpr uint64_t kKind = 9;
  uint64_t epoch = 0;  // that the instance must have

  static void fields(auto& self, auto& field) { field("epoch", self.epoch); }
};

// Runs a quarantined input or sends a quarantined output again. From kKeptWorkVersion on.
struct Redo {
  static constexpr uint64_t kKind = 10;
  uint64_t id = 0;
  DurationNs timeout = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("timeout", self.timeout, {.max = kControlTimeMax});
  }
};

using Command = std::variant<Event, Spawn, Subscribe, Migrate, Step, Inspect, Save, Rank, Probe, Close,
                             ActorCall, ActorQuery, ActorCancel, Attest, Summarize, Redo>;

struct Request {
  static constexpr uint64_t kKind = 1;
  uint64_t id = 0;
  std::string name;
  Command command;
  codec::Added<uint64_t> life = {};  // that the instance must have, from kLifeVersion on

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("name", self.name, kNameField);
    field("command", self.command);
    field("life", self.life, {.min = 1});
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
  uint64_t position = 0;                  // Event::since for a new session
  codec::Added<uint64_t> forgotten = {};  // no evicted session has a later input; from kKeptWorkVersion on

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("forgotten", self.forgotten);
  }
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

using Answer = std::variant<Reply, Retry, Expired, Moved, Statistics, Report>;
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

}  // namespace aspen::daemon
