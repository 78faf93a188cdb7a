// Transactions of a named store write keys and pin their blobs, or remove both, while nodes fail between the
// steps. Some commits come long after their holds. Blobs without a pin are collected at once.
//
// Oracles:
//   "keys name pinned blobs"  the blob of a key always exists, and in the end it has the key's pin
//   "no pin leaks"            in the end there is no hold, and no pin without its key
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class StorePinLoad final : public Load {
 public:
  StorePinLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {
    // The named store may not have its replica back when the default store has.
    cluster.expendable = world.random("expendable").below(cluster.size());
  }
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  rt::Task<Result<>> change(rt::Cx& cx, Visit at);
  rt::Task<Result<>> commit_late(rt::Cx& cx, Visit at);
  rt::Task<Result<>> read(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  uint64_t files_ = 0;  // that are written only once
  bool created_ = false;
  bool stopped_ = false;
};

}  // namespace aspen::lab
