// One attempt of a workflow whose worker takes turns (docs/reference/workflow-protocol.md), in either stored
// format.
//
// Lifetime: its Worker, its tasks and a pending turn share ownership. It uses the Worker only until fence().
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/activity.h"
#include "core/module/tasks.h"
#include "core/modules/jobs/runs/rules.h"

namespace aspen::jobs {

class Worker;

class Run : public std::enable_shared_from_this<Run> {
 public:
  // It announces the attempt once it can take commands.
  // Requires: `delivery` is of an attempt of the worker, which has the option `turns`.
  static std::shared_ptr<Run> make(Worker& worker, const board::Delivery& delivery);
  virtual ~Run() = default;

  void configure(uint64_t command, HookOptions options) { configured_[command] = std::move(options); }
  // After configure(), if that is called.
  void confine(uint64_t command, board::Rights rights) {
    HookOptions& options = configured_[command];
    std::tie(options.allow, options.secrets, options.paths) =
        std::tie(rights.allow, rights.secrets, rights.paths);
    options.confined = true;
  }
  void set_cancel_grace(uint64_t command, DurationNs grace) { graces_[command] = grace; }
  void issue(Command command);
  virtual void rename(std::string former, std::string name) = 0;
  virtual void change(uint64_t command, Change change, std::string reason) = 0;
  virtual void complete(Completion completion) = 0;
  // Only ordered runs have handlers.
  virtual void reply(Completion /*completion*/, uint64_t /*cause*/) {}
  void end(bool failed, uint64_t cause);
  module::Ordered<std::vector<Action>> turn();

  // The attempt should stop. It goes on while the board records its steps.
  void revoke();
  // The worker has been closed, so it has no reason to linger.
  void hurry() { changed_.notify_all(); }
  // The attempt has been answered.
  void fence();
  // `permanent` is what the worker says of the error.
  virtual FailureAction failure_action(bool permanent) const {
    return permanent ? FailureAction::give_up : FailureAction::retry;
  }
  // For board::Finish::delay of a success.
  virtual uint64_t first_unseen_mail() const { return 0; }
  // Adds its running steps, its calls of actors, and one entry if a timer or a signal can let it go on.
  virtual void list_activities(module::Activities& /*into*/) const {}

 protected:
  Run(Worker& worker, const board::Delivery& delivery);

  virtual void on_issued(Command command) = 0;
  virtual void on_ended(bool failed, uint64_t cause) = 0;
  // Called while the function is blocked. Without actions, it is called again when `changed_` is notified, or
  // at `wake_at`.
  virtual std::vector<Action> next(TimeNs& wake_at) = 0;
  virtual void on_revoked() {}
  // Called now and then after that, while the worker asks for no turn, as when its own thread runs a step.
  virtual void on_unattended() {}
  // The task is cancelled by fence(), after which it must not use the worker.
  void spawn(const char* name, module::Ordered<> body);
  TimeNs now() const;

  Worker& worker_;
  const board::Receipt receipt_;
  const bool compensating_;
  bool revoked_ = false;
  bool fenced_ = false;
  rt::Notify changed_;
  RunRules rules_;

 private:
  rt::Task<Result<std::vector<Action>>> await_actions(rt::Cx& cx);
  rt::Task<Result<>> await_end_of_attempt(rt::Cx& cx);

  module::TaskSet tasks_;
  std::map<uint64_t, HookOptions> configured_;
  std::map<uint64_t, DurationNs> graces_;
  bool attended_ = false;  // a turn is pending
  bool blocked_ = false;   // the function has said nothing since it asked for a turn
};

}  // namespace aspen::jobs
