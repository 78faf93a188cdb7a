// One member's replica of an object in a catalog. It passes through the reconciler's states, and a kind
// supplies the storage.
//
// Founding. The entry names the first members with their incarnations in the default store, and each starts
// from the same snapshot. So a new object needs only a majority of them. A member whose disk was wiped has
// another incarnation, and joins as a learner.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/replicas/mover.h"
#include "core/rt/backoff.h"

namespace aspen::replicas {

inline constexpr DurationNs kUpkeepPeriod = 200 * kMillisecond;

class Host;

class Replica : public Mover {
 public:
  Replica(Host& host, Entry entry);

  // Until it has ended, or after stop(). Not to be cancelled, because closing must not be cut short.
  rt::Task<Result<>> run(rt::Cx& cx);
  void stop();
  // Ignores an older entry.
  void update(const Entry& entry);
  // The object no longer exists.
  void retire();
  // Closes it and opens it again.
  void reopen();
  // Why it last stopped, until it serves again.
  const std::optional<Error>& failure() const { return failure_; }

  // While the result lives, its files are not erased.
  std::shared_ptr<const void> keep_files() const { return in_use_; }

  // Null unless it serves. Do not keep it across a suspension.
  virtual node::Group* group() = 0;
  bool leads() { return group() != nullptr && reigns(); }
  // As Kind::size_of. Requires: group().
  virtual uint64_t stored_bytes() = 0;
  // In snapshots, since it opened.
  virtual uint64_t received_bytes() = 0;
  // Adds to the counters of all replicas.
  virtual void report(module::Counters& counters);

 protected:
  // Completes `spec`, opens the group, resets `failure_`, and serves until it fails or is cancelled.
  // Errors: CORRUPT if the files are of no use, as they are without a Raft log.
  virtual rt::Task<Result<>> serve(rt::Cx& cx, node::GroupSpec spec) = 0;
  // The kind's periodic work. It has a group() until it first suspends.
  virtual rt::Task<Result<>> keep_up(rt::Cx& cx) = 0;
  // Returns when the next round of that is wanted.
  virtual rt::Task<Result<>> await_work(rt::Cx& /*cx*/) { co_return Result<>(); }
  // After each serve(). It closes the group.
  virtual rt::Task<Result<>> close(rt::Cx& cx) = 0;
  // Before its files are erased, or a founder could vote again with an empty log.
  virtual rt::Task<Result<>> forbid_founding(rt::Cx& cx) = 0;
  virtual void on_update() = 0;

  rt::Task<Result<>> confirm_entry(rt::Cx& cx) override;
  bool is_retired() const { return retired_; }

  std::optional<Error> failure_;

 private:
  rt::Task<Event> work(rt::Cx& cx);
  rt::Task<Event> check(rt::Cx& cx);
  rt::Task<Event> take_part(rt::Cx& cx);
  rt::Task<Result<>> run_upkeep(rt::Cx& cx);
  rt::Task<Result<>> resign(rt::Cx& cx);
  rt::Task<Result<>> erase(rt::Cx& cx);
  rt::Task<Result<>> interruptibly(rt::Cx& cx, module::Ordered<> body);
  void interrupt();

  Host& owner_;
  State phase_ = State::checking;
  rt::Backoff pause_{100 * kMillisecond, 5 * kSecond};
  std::optional<rt::Join<>> working_;
  const std::shared_ptr<const void> in_use_ = std::make_shared<bool>();
  // Requests from outside.
  bool interrupted_ = false;
  bool retired_ = false;
  bool stopping_ = false;
};

}  // namespace aspen::replicas
