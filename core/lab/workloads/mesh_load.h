// Nodes make and withdraw offers, and change their capabilities, while members and storeless nodes fail.
//
// Oracle "catalogs converge": soon after the faults end, and without any call from a program, every node in
// the mesh has the current record of every other as alive, no other node as live, and a matching offer index.
// Oracle "find agrees with the catalog": a query of the index lists the peers that a scan does.
#pragma once

#include "core/lab/cluster.h"
#include "core/lab/workloads/load.h"

namespace aspen::lab {

class MeshLoad final : public Load {
 public:
  MeshLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void finish() override;

 private:
  // Empty when the catalogs agree.
  std::string difference();

  World& world_;
  Cluster& cluster_;
  std::map<uint64_t, uint64_t> entered_;  // by machine: the last incarnation that used the mesh
};

}  // namespace aspen::lab
