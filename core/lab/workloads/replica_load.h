// An operator moves one named store's replicas and removes members, while copies rot and members lose their
// files or are destroyed. In the end the store must have its key. proofs/traces checks each step on the way.
//
// The operator works on member 0. Copies are only lost while health passes, as the model assumes.
//
// Thread safety: none.
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/replica_observer.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class ReplicaLoad final : public Load {
 public:
  ReplicaLoad(World& world, Cluster& cluster)
      : world_(world), cluster_(cluster), random_(world.random("replicas")) {}

  void start() override;
  void visit(Random& random) override;
  void stop() override;
  void finish() override;

 private:
  void begin(DurationNs time, const VisitBody& body);
  // Repeats it until it succeeds. Otherwise that is a violation.
  bool insist(const char* what, const VisitBody& body);
  node::Group* leader();
  void follow(Machine& machine);
  void place(const std::vector<NodeId>& members);
  void move();
  VisitBody removal(size_t member);
  void harm();

  World& world_;
  Cluster& cluster_;
  Random random_;
  std::vector<NodeId> ids_;
  std::shared_ptr<ReplicaObserver> observer_;
  std::set<size_t> doomed_;   // destroyed, or asked to be removed
  std::weak_ptr<bool> busy_;  // while the operator works
  Result<> outcome_;          // of that work
  bool stopped_ = false;
};

}  // namespace aspen::lab
