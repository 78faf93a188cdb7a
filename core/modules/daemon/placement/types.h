// The arguments and results of supervision, groups and placement.
#pragma once

#include "core/modules/daemon/placement/policy.h"

namespace aspen::daemon {

enum class GroupKind : uint8_t { supervisor = 0, replica = 1, fork = 2, standby = 3 };
enum class NodeState : uint8_t { active = 0, cordoned = 1, draining = 2 };

struct ExitInfo {
  std::string name;
  std::string reason;  // an ExitKind
  std::string message;
  uint64_t count = 0;
};

struct GroupInfo {
  std::string name;
  std::string kind;  // a GroupKind
  uint32_t size = 0;
  std::string failure;  // why a supervisor gave up
  uint64_t life = 0;
};

struct MemberInfo {
  std::string name;
  std::optional<NodeId> host = {};
  std::string phase = {};  // as Info::phase, "stopped" or "standby"
  uint64_t position = 0;   // in a standby group
  uint64_t exits = 0;
  std::string last_exit = {};
  std::string job = {};  // the id of a job child's latest job
};

struct Rebalanced {
  uint64_t daemons = 0;
  uint64_t moved = 0;
};

struct HostInfo {
  NodeId id;
  std::string state;  // "active", "cordoned", "draining" or "drained"
  uint64_t daemons = 0;
  std::string problem = {};  // why the node did not answer, or why a daemon cannot leave it
};

}  // namespace aspen::daemon
