// The `ageing` scenario: an application uses every capability (churn.h) in the default store and a named one,
// week after week. Every node restarts each week, and the capacities hold only a few weeks' work.
//
// The idle part of a week is skipped on the wall clocks, by which retentions and timers are due.
//
// Oracles:
//   "nothing is refused"  every operation succeeds at its first attempt
//   "no table grows"      no table is larger throughout the last quarter than ever in the second
#pragma once

#include "core/lab/fault_injector.h"

namespace aspen::lab::operations {

void scale_limits_down(const Machine& machine, node::NodeOptions& options);
// Requires: the cluster is formed, and its client machines restart by themselves.
void age_cluster(World& world, Cluster& cluster, FaultInjector& injector, size_t weeks);

}  // namespace aspen::lab::operations
