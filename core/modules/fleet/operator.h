// Operators' orders about placement. Each is one transaction, so it works when a host hangs or is
// unreachable.
//
// An admin's node commits cordon, uncordon and drain itself. The others are forced actions, which the leader
// plans here and commits in core/modules/admin.
//
// A cordon or a drain holds in all stores. It is a rule of the default store, which the others inherit.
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
  using Visit = std::function<rt::Task<Result<>>(rt::Cx&, Operator&)>;
  // Runs `visit` with the Operator of a named store. Errors: NOT_FOUND if there is no such store; the
  // visit's.
  using InStore = std::function<rt::Task<Result<>>(rt::Cx&, std::string store, Visit visit)>;

  explicit Operator(Services& services) : services_(services), store_(*services.node.store) {}

  // One of these is called before the node starts: in the default store, and in a named one.
  void reach_named_stores(InStore in_store) { in_store_ = std::move(in_store); }
  void defer_to(Operator& of_default_store) { of_default_store_ = &of_default_store; }
  Operator& of_default_store() { return *of_default_store_; }

  // Requires: cordon, uncordon or drain.
  rt::Task<Result<>> apply(rt::Cx& cx, Order order);
  // Adds any other order to `edit`, and returns its effect in words. Errors: NOT_FOUND, and those of
  // placement.
  rt::Task<Result<std::string>> plan(rt::Cx& cx, Order order, bool dry_run, Edit& edit);
  // The daemons that a forced action concerns: the named one, or all.
  rt::Task<Result<std::vector<std::string>>> affected(rt::Cx& cx, Order order);

  // The live hosts and the cordoned nodes. In the default store, a draining node's daemons are those of all
  // stores.
  rt::Task<Result<std::vector<HostInfo>>> hosts(rt::Cx& cx);
  rt::Task<HostInfo> describe(rt::Cx& cx, NodeId node, NodeState state);
  // Waits until a draining node is drained or no longer has `daemons` daemons. Fails if none of them can
  // move.
  rt::Task<Result<HostInfo>> wait_for_progress(rt::Cx& cx, NodeId node, uint64_t daemons);

 private:
  rt::Task<Result<std::string>> plan_daemon(rt::Cx& cx, const Order& order, Edit& edit);
  rt::Task<Result<std::string>> plan_quarantine(rt::Cx& cx, std::string name, Stored stored, Edit& edit);
  rt::Task<Result<Report>> probe(rt::Cx& cx, NodeId node);
  // What keeps a node from being drained, in this store and in all. These are in remainder.cc.
  rt::Task<Result<Report>> remainder_here(rt::Cx& cx, NodeId node);
  rt::Task<Result<Report>> remainder(rt::Cx& cx, NodeId node);

  Services& services_;
  module::SystemStore& store_;
  InStore in_store_;
  Operator* of_default_store_ = this;
};

}  // namespace aspen::daemon
