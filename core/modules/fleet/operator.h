// Operators' orders about placement. Each is one transaction, so it works when a host hangs or is
// unreachable.
//
// An admin's node commits cordon, uncordon and drain itself. The others are forced actions, which the leader
// plans here and commits in core/modules/admin.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/placement/placer.h"

namespace aspen::daemon {

struct Order {
  enum class Kind : uint8_t {
    cordon,
    uncordon,
    drain,
    freeze,
    thaw,
    evict,            // restarts a daemon on another host, even while placement is frozen
    restart,          // fences the instance; a host then restores the checkpoint and replays the log
    cutover,          // the target takes over once it has restored the state, without catching up first
    abort_migration,  // the daemon stays on the source, and the migration fails with UNAVAILABLE
    accept,           // a diverged daemon goes on with the state that its next replay makes
    quarantine,       // restarts a stuck daemon without the event that it is processing
  };

  Kind kind = Kind::cordon;
  std::optional<NodeId> node = {};  // of an eviction: the new host; none: the best one
  std::string daemon = {};          // from evict on
  DurationNs duration = 0;          // of a freeze
  uint64_t life = 0;                // that the daemon must have; 0: any
  uint64_t position = 0;            // of quarantine: the event that it must be stuck in; 0: any
};

class Operator {
 public:
  explicit Operator(Services& services) : services_(services), store_(*services.node.store) {}

  // Requires: cordon, uncordon or drain.
  rt::Task<Result<>> apply(rt::Cx& cx, Order order);
  // Adds any other order to `edit`, and returns its effect in words. Errors: NOT_FOUND, and those of
  // placement.
  rt::Task<Result<std::string>> plan(rt::Cx& cx, Order order, bool dry_run, Edit& edit);
  // The daemons that a forced action concerns: the named one, or all.
  rt::Task<Result<std::vector<std::string>>> affected(rt::Cx& cx, Order order);

  // The live hosts and the cordoned nodes.
  rt::Task<Result<std::vector<HostInfo>>> hosts(rt::Cx& cx);
  rt::Task<HostInfo> describe(rt::Cx& cx, NodeId node, NodeState state);
  // Waits until a draining node is drained or no longer has `daemons` daemons. Fails if none of them can
  // move.
  rt::Task<Result<HostInfo>> wait_for_progress(rt::Cx& cx, NodeId node, uint64_t daemons);

 private:
  rt::Task<Result<std::string>> plan_daemon(rt::Cx& cx, const Order& order, Edit& edit);
  rt::Task<Result<std::string>> plan_quarantine(rt::Cx& cx, std::string name, Stored stored, Edit& edit);
  rt::Task<Result<Report>> probe(rt::Cx& cx, NodeId node);

  Services& services_;
  module::SystemStore& store_;
};

}  // namespace aspen::daemon
