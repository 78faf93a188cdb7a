// Nodes start bursts of reads and writes: few large, many medium or very many small values. The largest
// exceed a stream's send buffer, and the fault `buggify` shrinks the buffers and windows on their way.
//
// Oracles:
//   "bursts read right"  every reply has the whole value of its own key
//   "finite work ends"   after the faults, every operation of a burst of each shape succeeds; without
//                        rare paths, no large read has to be sent twice
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class BurstLoad : public Load {
 public:
  BurstLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void finish() override;

 private:
  void audit(const VisitBody& burst);

  World& world_;
  Cluster& cluster_;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
