// The messages of the copies subprotocol ("Copies" in docs/reference/wire.md). A stream carries one request
// to a member, and its reply.
#pragma once

#include "core/base/limits.h"
#include "core/modules/copies/copies.h"
#include "core/modules/copies/limits.h"
#include "core/raft/types.h"

namespace aspen::copies {

inline constexpr codec::Bounds kSentenceBounds{.max = 4096, .count = kLossesMax, .text = true};

// Of the subprotocol. It added Assess, Holdings::faults and Recover::kind.
inline constexpr uint32_t kVersionWithFaults = 2;
// From it on, the caller knows Capture::may_lack_keys.
inline constexpr uint32_t kVersionWithLostKeys = 3;

using replicas::Part;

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
  std::string log;                      // or the name of another object
  codec::Added<std::string> kind = {};  // absent for a log
  static void fields(auto& self, auto& field) {
    field("log", self.log, {.max = module::kNameBytesMax, .text = true});
    field("kind", self.kind, {.max = 32, .text = true});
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

// What it would cost to stop or empty a member, or without one, to lose each failure domain. Answered by
// Assessed.
struct Assess {
  static constexpr uint64_t kKind = 9;
  DurationNs patience = 0;
  std::optional<NodeId> node = {};
  bool empty = false;
  static void fields(auto& self, auto& field) {
    field("patience", self.patience, {.min = 1, .max = kPatienceMax});
    field("node", self.node);
    field("empty", self.empty);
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
  codec::Added<std::vector<replicas::Fault>> faults = {};
  static void fields(auto& self, auto& field) {
    field("parts", self.parts, {.count = 16 * limits::kGroupsMax});
    field("shortfalls", self.shortfalls, {.count = kKindsMax});
    field("received_bytes", self.received_bytes);
    field("faults", self.faults, {.count = 16 * limits::kGroupsMax});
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

struct Assessed {
  static constexpr uint64_t kKind = 25;
  struct Loss : DomainLoss {
    static void fields(auto& self, auto& field) {
      field("domain", self.domain, kSentenceBounds);
      field("members", self.members, {.count = limits::kMembersMax});
      field("costs", self.costs, kSentenceBounds);
    }
  };
  std::vector<Loss> losses = {};
  bool lasting = false;  // as in a Clearance
  static void fields(auto& self, auto& field) {
    field("losses", self.losses, {.count = limits::kMembersMax});
    field("lasting", self.lasting);
  }
};

using Request = std::variant<Inspect, Check, Vacate, Accept, Recover, Forget, Session, Fetch, Assess>;
using Reply =
    std::variant<Done, Failed, Holdings, Report, Recovered, Captured, Listed, Record, Members, Assessed>;

}  // namespace aspen::copies
