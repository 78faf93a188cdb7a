// Nodes submit, signal and cancel random workflows with branches and races (branch_program.h), while workers
// come and go and machines fail. Steps fail, time out and have compensations; some workers leave after every
// turn. Some runs begin with steps from threads, which come in another order in each attempt.
//
// Oracles:
//   "branches"      each branch gets its own value, a call counts once, and no run pauses
//   "effects once"  a step whose value was delivered never runs again, and a step keeps its idempotency key
//   "races"         a race has one winner
//   "signals"       a run receives acknowledged signals once each, in order
//   "compensation"  a run that fails compensates each step that began, or its error says that it has not
//   "runs end"      every run ends
#pragma once

#include <deque>

#include "core/lab/workloads/branch_program.h"
#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/jobs/engine_worker.h"

namespace aspen::lab {

class BranchLoad final : public Load {
 public:
  BranchLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  struct Step {
    std::string key = {};
    bool compensable = false;
    uint64_t delivered_in = UINT64_MAX;  // the token of the first such attempt
    bool undone = false;
  };
  struct Run {
    Branch program;
    bool doomed = false;  // it fails at its end
    uint64_t threads = 0;
    bool cancel_sent = false;
    std::string id = {};                     // empty unless it was acknowledged
    std::set<std::string> signalled = {};    // labels whose first signal was acknowledged
    std::map<std::string, Step> steps = {};  // that have run, by label
    std::map<std::string, std::string> winners = {};
  };
  class Attempt;

  rt::Task<Result<>> submit(rt::Cx& cx, Visit at);
  rt::Task<Result<>> serve(rt::Cx& cx, Visit at);
  rt::Task<Result<>> check_run(rt::Cx& cx, Visit at, const Run& run);
  rt::Task<Result<>> drain(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  std::deque<Run> runs_;  // a run's payload is its index
  bool stopped_ = false;
  std::optional<Result<>> drained_;
};

}  // namespace aspen::lab
