// The lab's liveness mode. After the usual faults have healed, one lasting fault begins, and the rest of the
// cluster has to make progress within stated times. A failure that the fault does not force is a violation.
//
// The seed chooses the drill and the transport. Only QUIC has relays, so drills that need one always use it.
#pragma once

#include "core/lab/cluster.h"
#include "core/lab/workloads/load.h"

namespace aspen::lab::liveness {

void adapt_cluster(uint64_t seed, ClusterOptions& options);
std::unique_ptr<Load> make_drill(World& world, Cluster& cluster);

}  // namespace aspen::lab::liveness
