// Nodes add items to carts, each with one submit that has an active id and a signal. A cart is a workflow
// with the defaults of 0.4, which ends as soon as it finds no item. Some workers have a release that raises.
//
// Oracles:
//   "items are kept"  each acknowledged item is in the result of exactly one run, and no item is in two
//   "carts end"       every run succeeds once the broken release is gone, and no submit is refused
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class CartLoad final : public Load {
 public:
  CartLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  rt::Task<Result<>> add_items(rt::Cx& cx, Visit at);
  rt::Task<Result<>> check(rt::Cx& cx, Visit at);
  rt::Task<Result<>> drain(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  int last_item_ = 0;
  std::map<std::string, std::set<std::string>> acknowledged_;  // the items, by job
  bool stopped_ = false;
  std::optional<Result<>> drained_;
};

}  // namespace aspen::lab
