// One application over all parts (part.h). Its users go from one capability to another on any node, and the
// ledger records what they were told.
//
// Thread safety: none.
#pragma once

#include "core/lab/operations/part.h"

namespace aspen::lab::operations {

class Application {
 public:
  Application(World& world, Cluster& cluster)
      : world_(world), cluster_(cluster), random_(world.random("application")) {}

  // Runs the parts' programs on every node of the cluster from now on.
  void deploy();
  // And on this one.
  void deploy_on(Machine& machine);
  rt::Task<Result<>> set_up(rt::Cx& cx, Visit at);
  // Users come while it is open.
  void set_open(bool open) { open_ = open; }
  // Fewer come while it is quiet.
  void set_quiet(bool quiet) { quiet_ = quiet; }
  // Some more come at once, and each does a lot without a pause.
  void rush();

  Moment now() { return ledger_.now(); }
  // Errors: INTERNAL unless the node's cluster has a state that the application had between `from` and `to`.
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at, Moment from, Moment to);
  // Errors: INTERNAL if something that was acknowledged before `moment` lacks a copy.
  rt::Task<Result<>> check_copies(rt::Cx& cx, Visit at, Moment moment);

 private:
  void send_user(size_t acts);
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  Random random_;
  Ledger ledger_;
  std::map<uint64_t, uint64_t> deployed_;  // the incarnation that runs the programs, by machine
  bool open_ = false;
  bool quiet_ = false;
};

}  // namespace aspen::lab::operations
