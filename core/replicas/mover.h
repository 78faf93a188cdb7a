// Carries out the reconciler's steps on the leader of one group.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/wiring.h"
#include "core/replicas/kind.h"
#include "core/replicas/reconciler.h"

namespace aspen::replicas {

class Mover {
 public:
  Mover(const module::Context& context, module::Host& node, Entry entry)
      : context_(context), node_(node), entry_(std::move(entry)) {}
  virtual ~Mover() = default;

  const Entry& listing() const { return entry_; }
  // It leads, and has applied what its predecessors committed.
  bool reigns() const;
  // It leads, and its group has a replica to drop.
  bool is_moving() const { return reigns() && has_extra(entry_, open_group()->driver().core().config()); }
  // To be called a few times a second. It may verify for two seconds.
  rt::Task<Result<>> move(rt::Cx& cx);
  // Rises while it verifies, so that a removal sees progress.
  uint64_t progress() const { return progress_; }
  // What the last verification found.
  const std::optional<Error>& damage() const { return damage_; }

 protected:
  // Checks a piece of this member's copy. It starts with 0, and gets each result back until that is 0.
  // Errors: CORRUPT if the copy must not be the one that stays.
  virtual rt::Task<Result<uint64_t>> verify(rt::Cx& cx, uint64_t from) = 0;
  // Brings `entry_` up to date, linearizably.
  virtual rt::Task<Result<>> confirm_entry(rt::Cx& cx) = 0;
  // Requires: the group is open.
  Leadership leadership() const;
  node::Group* open_group() const { return node_.groups()->find(entry_.group); }

  const module::Context& context_;
  module::Host& node_;
  Entry entry_;
  std::optional<Error> damage_;

 private:
  Step plan() const { return is_moving() ? next_step(leadership()) : Step(); }
  rt::Task<Result<>> verify_some(rt::Cx& cx);

  std::vector<NodeId> moving_to_;
  raft::Index target_ = 0;
  TimeNs target_until_ = 0;
  uint64_t verified_to_ = 0;
  TimeNs verdict_until_ = 0;  // the last verification counts
  uint64_t progress_ = 0;
};

}  // namespace aspen::replicas
