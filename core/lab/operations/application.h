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

  // Before deploy().
  void use_only_tripled_parts() { parts_ = tripled_parts(world_); }
  // Whether all of its data survives the loss of a member.
  bool is_redundant() const { return replicas_of(world_) >= 3 || parts_ == tripled_parts(world_); }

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
  bool has_users() const { return users_.use_count() > 1; }
  // Adds an item to each of tripled_parts(), and reads them. Errors: INTERNAL if an acknowledged one is
  // missing. Requires: no users.
  rt::Task<Result<>> probe(rt::Cx& cx, Visit at);
  // To one Raft group with three copies, beside the default store.
  rt::Task<Result<>> write_many(rt::Cx& cx, Visit at, size_t count);

  Moment now() { return ledger_.now(); }
  // Errors: INTERNAL unless the node's cluster has a state that the application had between `from` and `to`.
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at, Moment from, Moment to);
  // Errors: INTERNAL if something that was acknowledged before `moment` lacks a copy.
  rt::Task<Result<>> check_copies(rt::Cx& cx, Visit at, Moment moment);

 private:
  void send_user(size_t acts);
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  rt::Task<Result<>> add(rt::Cx& cx, Visit at, const Part& part, Item item);

  World& world_;
  Cluster& cluster_;
  Random random_;
  Ledger ledger_;
  std::vector<const Part*> parts_{kParts.begin(), kParts.end()};
  std::shared_ptr<void> users_ = std::make_shared<char>();  // each has a copy
  std::map<uint64_t, uint64_t> deployed_;  // the incarnation that runs the programs, by machine
  bool open_ = false;
  bool quiet_ = false;
};

}  // namespace aspen::lab::operations
