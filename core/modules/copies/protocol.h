// The messages of the copies subprotocol ("Copies" in docs/wire.md). A stream carries one request to a
// member, and its reply.
#pragma once

#include "core/base/limits.h"
#include "core/modules/copies/copies.h"
#include "core/modules/copies/limits.h"
#include "core/raft/types.h"

namespace aspen::copies {

inline constexpr codec::Bounds kSentenceBounds{.max = 4096, .count = kLossesMax, .text = true};

// A member's part in a Raft group.
struct Part {
  uint64_t group = 0;
  uint64_t peer = 0;
  uint64_t term = 0;
  uint64_t last_index = 0;
  uint64_t last_term = 0;
  Bytes config = {};  // the newest raft::Config, encoded; empty if it has none
  bool running = false;
  bool leads = false;

  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("peer", self.peer);
    field("term", self.term, {.max = raft::kNumberMax});
    field("last_index", self.last_index);
    field("last_term", self.last_term);
    field("config", self.config, {.max = kConfigBytesMax});
    field("running", self.running);
    field("leads", self.leads);
  }
};

// What to do about a member's departure.
enum class Phase : uint8_t {
  look = 0,   // only report what it would mean
  leave = 1,  // move its copies, for kLeavingTime
  stay = 2,   // stop that
};

// From member to member. Answered by Holdings.
struct Inspect {
  static constexpr uint64_t kKind = 1;
  DurationNs patience = 0;  // 0: it reports nothing
  std::optional<NodeId> leaving = {};
  bool moves = false;
  Phase phase = Phase::look;
  static void fields(auto& self, auto& field) {
    field("patience", self.patience, {.max = kPatienceMax});
    field("leaving", self.leaving);
    field("moves", self.moves);
    field("phase", self.phase, {.max = 2});
  }
};

// Answered by Report.
struct Check {
  static constexpr uint64_t kKind = 2;
  DurationNs patience = 0;
  static void fields(auto& self, auto& field) { field("patience", self.patience, {.max = kPatienceMax}); }
};

// One round of a removal. Answered by Report.
struct Vacate {
  static constexpr uint64_t kKind = 3;
  NodeId node;
  Phase phase = Phase::look;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("phase", self.phase, {.max = 2});
  }
};

// Records a forced removal in the audit log. Answered by Done.
struct Accept {
  static constexpr uint64_t kKind = 4;
  NodeId node;
  std::vector<std::string> losses = {};
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("losses", self.losses, kSentenceBounds);
  }
};

// Answered by Recovered.
struct Recover {
  static constexpr uint64_t kKind = 5;
  std::string log;
  static void fields(auto& self, auto& field) {
    field("log", self.log, {.max = module::kNameBytesMax, .text = true});
  }
};

// Answered by Done.
struct Forget {
  static constexpr uint64_t kKind = 6;
  uint64_t group = 0;
  static void fields(auto& self, auto& field) { field("group", self.group); }
};

// A step of a backup's session with a member (cut.h). Answered by Done, unless it says otherwise.
struct Session {
  static constexpr uint64_t kKind = 7;
  enum class Step : uint8_t {
    keep = 0,     // begins or renews it; answered by Members
    hold = 1,     // holds writes back, and captures the groups
    release = 2,  // lets writes go on; answered by Captured
    list = 3,     // answered by Listed
    end = 4,
  };
  uint64_t id = 0;
  Step step = Step::keep;
  DurationNs age = 0;  // of the backup
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("step", self.step, {.max = 4});
    field("age", self.age);
  }
};

// Asks for a record of a capture: the next one, or the last one again. Answered by Record.
struct Fetch {
  static constexpr uint64_t kKind = 8;
  uint64_t id = 0;
  uint64_t group = 0;
  uint64_t number = 0;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("group", self.group);
    field("number", self.number);
  }
};

struct Done {
  static constexpr uint64_t kKind = 16;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Failed {
  static constexpr uint64_t kKind = 17;
  Error error{Code::INTERNAL, ""};
  static void fields(auto& self, auto& field) { field("error", self.error); }
};

struct Holdings {
  static constexpr uint64_t kKind = 18;
  std::vector<Part> parts = {};
  module::Shortfalls shortfalls = {};
  uint64_t received_bytes = 0;
  static void fields(auto& self, auto& field) {
    field("parts", self.parts, {.count = 16 * limits::kGroupsMax});
    field("shortfalls", self.shortfalls, {.count = kKindsMax});
    field("received_bytes", self.received_bytes);
  }
};

struct Report {
  static constexpr uint64_t kKind = 19;
  module::Shortfalls shortfalls = {};
  // The rest answers Vacate.
  bool member = false;          // false: there is nothing to move, and the store decides
  std::string no_quorum = {};   // why the store could not go on without it
  std::string immovable = {};   // why its copies cannot be moved
  uint64_t received_bytes = 0;  // by all members
  static void fields(auto& self, auto& field) {
    field("shortfalls", self.shortfalls, {.count = kKindsMax});
    field("member", self.member);
    field("no_quorum", self.no_quorum, kSentenceBounds);
    field("immovable", self.immovable, kSentenceBounds);
    field("received_bytes", self.received_bytes);
  }
};

struct Recovered : Recovery {
  static constexpr uint64_t kKind = 20;
  static void fields(auto& self, auto& field) {
    field("source", self.source);
    field("end", self.end);
    field("time", self.time);
    field("survivors", self.survivors);
    field("voters", self.voters);
    field("warning", self.warning, kSentenceBounds);
  }
};

// The captures that have stayed current since the hold. With `leads`, this member has led the group all
// along.
struct Captured {
  static constexpr uint64_t kKind = 21;
  std::vector<Part> parts = {};
  static void fields(auto& self, auto& field) {
    field("parts", self.parts, {.count = 16 * limits::kGroupsMax});
  }
};

struct Listed {
  static constexpr uint64_t kKind = 22;
  std::vector<module::BackedGroup> groups = {};
  static void fields(auto& self, auto& field) {
    field("groups", self.groups, {.count = 64 * limits::kGroupsMax});
  }
};

struct Record {
  static constexpr uint64_t kKind = 23;
  Bytes bytes = {};  // empty after the last one
  static void fields(auto& self, auto& field) {
    field("bytes", self.bytes, {.max = module::kBackupRecordBytesMax});
  }
};

struct MemberAddress {
  NodeId node;
  std::string address;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("address", self.address, {.max = 1024});
  }
};

struct Members {
  static constexpr uint64_t kKind = 24;
  std::vector<MemberAddress> members = {};
  static void fields(auto& self, auto& field) {
    field("members", self.members, {.count = limits::kMembersMax});
  }
};

using Request = std::variant<Inspect, Check, Vacate, Accept, Recover, Forget, Session, Fetch>;
using Reply = std::variant<Done, Failed, Holdings, Report, Recovered, Captured, Listed, Record, Members>;

}  // namespace aspen::copies
