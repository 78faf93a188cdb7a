// Shows and steers where the replicas and leaders of logs and named stores are (docs/operating/placement.md).
//
// `kind` is "store" or "log". Calls work on any kind of node: a member does the work. They may fail with
// INVALID_ARGUMENT, and with UNSUPPORTED while the members are too old.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"

namespace aspen::placement {

struct Info {
  std::string name;
  uint32_t replicas = 0;
  std::vector<NodeId> nodes = {};     // that should hold a replica
  std::optional<NodeId> leader = {};  // none: no member says that it leads, and the next two are empty
  std::vector<NodeId> adding = {};    // of `nodes`, those that do not vote yet
  std::vector<NodeId> removing = {};  // voters that are not among `nodes`
  std::vector<NodeId> pinned_nodes = {};
  std::optional<NodeId> pinned_leader = {};
  uint64_t bytes = 0;  // of one replica, as the leader reports it
  uint64_t lag = 0;    // the entries that the slowest replica lacks
};

struct MoveOptions {
  std::vector<std::string> to = {};   // node ids that replace the pinned nodes; none: unchanged
  std::optional<NodeId> leader = {};  // replaces the pinned leader
  bool unpin = false;                 // first removes all pins
};

class Placement : public module::Module {
 public:
  // A page of the groups that the node may see, by name, after `after`. An empty page is the end.
  virtual rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string kind, std::string after) = 0;
  // Stores the pins; the moves follow. Errors: NOT_FOUND; INVALID_ARGUMENT for a node that can hold no
  // replica, or for more nodes than replicas; PERMISSION_DENIED without the permission admin.
  virtual rt::Task<Result<>> move(rt::Cx& cx, std::string kind, std::string name, MoveOptions options) = 0;
};

}  // namespace aspen::placement
