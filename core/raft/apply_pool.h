// Lets the state machines of one node apply their commands on several cores.
//
// A node's logs share their syncs, so busy groups commit at the same moment. Each then has one bounded step,
// and the engine thread shares these steps with worker threads. It does nothing else until all have ended.
// So state machines need no locks, and no result depends on which thread ran a step.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>

#include "core/rt/executor.h"
#include "core/rt/offload.h"

namespace aspen::raft {

class ApplyPool {
 public:
  using Work = std::move_only_function<void()>;
  struct Step {
    Work work = nullptr;  // on any thread; it touches only its own state machine. Null: there is no step.
    Work done = nullptr;  // on the engine thread, after the work of all steps
  };
  // Leaves the pool when it is destroyed.
  struct Applier : rt::ListNode<Applier> {
    explicit Applier(std::function<Step()> next) : next(std::move(next)) {}
    std::function<Step()> next;
  };

  // With no `workers`, as in the lab, the engine thread does all work in order.
  ApplyPool(rt::Executor& executor, std::unique_ptr<rt::Offload> threads, size_t workers)
      : executor_(executor), threads_(std::move(threads)), workers_(workers) {}

  // True if `applier.next` will be called soon. False if its `entries` are better applied at once: they are
  // few, or no other state machine is busy.
  bool enlist(Applier& applier, size_t entries);

 private:
  void run_round();

  rt::Executor& executor_;
  std::unique_ptr<rt::Offload> threads_;
  const size_t workers_;
  const Applier* last_busy_ = nullptr;  // only compared
  TimeNs shared_until_ = 0;
  rt::List<Applier, Applier> enlisted_;
  rt::Deferred round_{[this] { run_round(); }};
};

}  // namespace aspen::raft
