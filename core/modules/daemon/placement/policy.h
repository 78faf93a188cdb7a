// The parts of a daemon's record that placement, supervision and groups use.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/daemon/limits.h"
#include "core/modules/daemon/placement/limits.h"
#include "core/modules/mesh/limits.h"

namespace aspen::daemon {

inline constexpr codec::Bounds kPolicyName{.max = module::kNameBytesMax, .text = true};

enum class ExitKind : uint8_t {
  normal = 0,    // the daemon finished
  error = 1,     // it raised, or exited with a message
  shutdown = 2,  // its supervisor ended it
  killed = 3,    // a program or an operator ended it
  linked = 4,    // a linked daemon exited
  lost = 5,      // it was supervised and its host failed
  stopped = 6,   // it was deleted; never stored
};

inline const char* to_string(ExitKind kind) {
  constexpr std::array kNames{"normal", "error", "shutdown", "killed", "linked", "lost", "stopped"};
  return kNames.at(static_cast<size_t>(kind));
}

// A daemon's latest exit. It stays in the record after a restart.
struct Exit {
  uint64_t count = 0;  // of its exits so far
  ExitKind kind = ExitKind::normal;
  std::string message = {};
  uint64_t cause = 0;     // of a `linked` exit: identifies the exit that began the cascade
  bool is_final = false;  // its supervisor will not restart it

  // An `error` exit has a cause with these bits if a call or another message crashed the daemon.
  static constexpr uint64_t kByMessage = UINT32_MAX;
  bool is_by_message() const { return (cause & kByMessage) == kByMessage; }

  static void fields(auto& self, auto& field) {
    field("count", self.count);
    field("exit_kind", self.kind, {.max = std::to_underlying(ExitKind::stopped)});
    field("reason", self.message, {.max = kReasonBytesMax, .text = true});
    field("cause", self.cause);
    field("is_final", self.is_final);
  }
};

// In the placement of a daemon whose replay has to be checked. No host has it, but only those of release 0.1,
// which cannot check, look for it.
inline constexpr std::string_view kCheckedTag = "needs-aspen-0.2";

// Begins a tag that names the scope of a daemon (core/modules/fleet/scoped.h). Likewise only hosts of earlier
// releases look for it, which would not end the daemon with its scope.
inline constexpr std::string_view kScopeTag = "aspen-scope:";

// Marks a signed daemon, for the rest of its life. It also keeps away hosts of earlier releases.
inline constexpr std::string_view kSignedTag = "aspen-signed";

// Keeps hosts of earlier releases away from a daemon that follows a log.
inline constexpr std::string_view kFollowsTag = "needs-aspen-0.4";

// Marks a record that stands for a job (core/modules/fleet/job_records.h). No host has it.
inline constexpr std::string_view kJobTag = "aspen job";

struct Placement {
  std::vector<std::string> tags = {};  // a host needs all of them
  std::string spread = {};             // KEY: each value of the hosts' tags KEY=VALUE is a failure domain
  std::string where = {};              // a predicate that a host must match

  static void fields(auto& self, auto& field) {
    field("tags", self.tags, {.max = module::kNameBytesMax, .count = kRequiredTagsMax, .text = true});
    field("spread", self.spread, kPolicyName);
    field("where", self.where, {.max = mesh::kPredicateBytesMax, .text = true});
  }
};

// A daemon whose state was copied after its event at `position`.
struct Ancestor {
  std::string name;
  uint64_t life = 0;
  uint64_t position = 0;

  static void fields(auto& self, auto& field) {
    field("name", self.name, kPolicyName);
    field("life", self.life);
    field("position", self.position);
  }
};

// What the exits of another daemon do to this one. A link is one relation in each direction.
struct Relation {
  enum class Kind : uint8_t { monitor = 0, link = 1, trap = 2 };

  std::string target;
  uint64_t life = 0;  // of the target
  Kind kind = Kind::monitor;
  uint64_t seen = 0;  // the target's Exit::count that has been handled

  bool operator==(const Relation&) const = default;
  static void fields(auto& self, auto& field) {
    field("target", self.target, kPolicyName);
    field("life", self.life);
    field("relation_kind", self.kind, {.max = std::to_underlying(Kind::trap)});
    field("seen", self.seen);
  }
};

struct Policy {
  Placement placement = {};
  std::string group = {};   // the supervisor or group that manages the daemon
  bool supervised = false;  // an exception in `process` is an exit, and so is the loss of its host
  std::vector<Ancestor> ancestry = {};  // the parent first
  std::vector<Relation> relations = {};
  std::vector<NodeId> standbys = {};  // hosts that keep a warm copy

  bool is_signed() const { return std::ranges::count(placement.tags, kSignedTag) > 0; }
  bool is_job() const { return std::ranges::count(placement.tags, kJobTag) > 0; }
  static void fields(auto& self, auto& field) {
    field("placement", self.placement);
    field("group", self.group, kPolicyName);
    field("supervised", self.supervised);
    field("ancestry", self.ancestry, {.count = kAncestorsMax});
    field("relations", self.relations, {.count = kRelationsMax});
    field("standbys", self.standbys, {.count = kStandbysMax});
  }
};

}  // namespace aspen::daemon
