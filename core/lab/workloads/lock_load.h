// Readers and writers contend for a lock while members and storeless nodes fail. A writer increments a key
// with a read and a fenced write. Some give up while they wait, and some write after their release.
//
// Oracles:
//   "one holder"       the key never changes under a holder, and no write commits after its release
//   "rising tokens"    in commit order, tokens never fall, except between two readers
//   "no orphan locks"  in the end no claim is left, although every node keeps its lease alive
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class LockLoad final : public Load {
 public:
  LockLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  struct Commit {
    uint64_t token = 0;
    bool shared = false;
  };

  rt::Task<Result<>> contend(rt::Cx& cx, Visit at, DurationNs patience);
  rt::Task<Result<>> write_fenced(rt::Cx& cx, Visit at, uint64_t token, bool shared);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  void check_commits();

  World& world_;
  Cluster& cluster_;
  std::map<uint64_t, uint64_t> anchored_;  // the incarnation, by machine
  std::map<uint64_t, Commit> commits_;     // by revision
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
