// Nodes ask for health, diagnoses and metrics under faults.
//
// Oracle "health is true": once the faults end, every node reports a healthy cluster. From the instant that a
// majority is frozen, the leader reports an unhealthy one, and it notes the loss of its quorum once.
#pragma once

#include "core/lab/cluster.h"
#include "core/lab/workloads/load.h"
#include "core/modules/monitor/types.h"

namespace aspen::lab {

class HealthLoad final : public Load {
 public:
  HealthLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void finish() override;

 private:
  void expect(Machine& machine, monitor::HealthState state, int attempts);

  World& world_;
  Cluster& cluster_;
};

}  // namespace aspen::lab
