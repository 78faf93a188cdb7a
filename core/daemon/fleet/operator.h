// Operators' orders about placement. Each is one transaction, which apply() commits.
//
// Only a ticket with the permission `admin` can write Area::placement, and every order writes it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/daemon/fleet/placer.h"

namespace aspen::daemon {

struct Order {
  // evict restarts a daemon on another host without its present host's help, even while placement is frozen.
  enum class Kind : uint8_t { cordon, uncordon, drain, freeze, thaw, evict };

  Kind kind = Kind::cordon;
  std::optional<NodeId> node = {};  // of an eviction: the new host; none: the best one
  std::string daemon = {};          // of an eviction
  DurationNs duration = 0;          // of a freeze
};

class Operator {
 public:
  explicit Operator(Services& services) : services_(services), store_(*services.node.store) {}

  // Commits the order together with `also`. Errors: FENCED if a condition of `also` keeps failing.
  rt::Task<Result<>> apply(rt::Cx& cx, Order order, Edit also = {});
  // The daemons that the order concerns: the evicted one, a node's, or all. Needs the permission `daemon`.
  rt::Task<Result<std::vector<std::string>>> affected(rt::Cx& cx, Order order);

  // The live hosts and the cordoned nodes.
  rt::Task<Result<std::vector<HostInfo>>> hosts(rt::Cx& cx);
  rt::Task<HostInfo> describe(rt::Cx& cx, NodeId node, NodeState state);
  // Waits until a draining node is drained or no longer has `daemons` daemons. Fails if none of them can
  // move.
  rt::Task<Result<HostInfo>> wait_for_progress(rt::Cx& cx, NodeId node, uint64_t daemons);

 private:
  rt::Task<Result<>> plan(rt::Cx& cx, const Order& order, Edit& edit);
  rt::Task<Result<>> plan_node(rt::Cx& cx, const Order& order, Edit& edit);
  rt::Task<Result<>> plan_eviction(rt::Cx& cx, const Order& order, Edit& edit);
  rt::Task<Result<Report>> probe(rt::Cx& cx, NodeId node);

  Services& services_;
  module::SystemStore& store_;
};

}  // namespace aspen::daemon
