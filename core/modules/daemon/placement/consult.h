// Questions that placement asks a host, on the daemon subprotocol; see docs/reference/wire.md.
#pragma once

#include "core/modules/daemon/placement/policy.h"

namespace aspen::daemon {

// Which of `candidates` should run the daemon? Hosts know the load of all others; callers do not.
struct Rank {
  static constexpr uint64_t kKind = 20;
  std::string kind;
  std::string group;
  std::string spread;
  std::vector<NodeId> candidates = {};  // the first wins a tie

  static void fields(auto& self, auto& field) {
    field("daemon_kind", self.kind, kPolicyName);
    field("group", self.group, kPolicyName);
    field("spread", self.spread, kPolicyName);
    field("candidates", self.candidates, {.count = kCandidatesMax});
  }
};

// With a daemon's name: the position of the host's copy. With an empty name: how many daemons the host runs.
struct Probe {
  static constexpr uint64_t kKind = 21;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// Ends a daemon in order (shutdown.h). From version 2 of the subprotocol on.
struct Close {
  static constexpr uint64_t kKind = 22;
  uint64_t epoch = 0;  // that the instance must have
  DurationNs timeout = 0;
  bool is_final = false;  // as Exit::is_final

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("timeout", self.timeout, {.max = kShutdownTimeMax});
    field("is_final", self.is_final);
  }
};

struct Report {
  static constexpr uint64_t kKind = 20;
  uint64_t number = 0;                 // an index into Rank::candidates, a position, or a count of daemons
  uint64_t blocked = 0;                // daemons that a draining host failed to move
  std::optional<Error> obstacle = {};  // why, for one of them

  static void fields(auto& self, auto& field) {
    field("number", self.number);
    field("blocked", self.blocked);
    field("obstacle", self.obstacle);
  }
};

}  // namespace aspen::daemon
