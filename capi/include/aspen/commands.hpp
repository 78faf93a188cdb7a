// The commands of one attempt of a workflow: reports them to the engine, runs the tries of their steps, and
// keeps their outcomes. docs/reference/workflow-protocol.md has the rules.
//
// Thread safety: under the lock of its WorkflowRun, which is released while the program's code runs.
#pragma once

#include <source_location>

#include "job.hpp"
#include "step.hpp"
#include "strands.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

// What a workflow asks for. aspen_jobs_worker_issue explains most fields.
struct Command {
  JobsCommand kind{};
  std::string_view name{};
  std::string_view target{};
  std::string_view id{};
  const Body* data{};
  Duration duration{};
  std::optional<JobsChildOptions> options{};
  Duration cancel_grace{};
  std::function<Body()> run{};
  bool borrowed{};  // `run` refers to the stack of the caller, who waits for it
  std::function<void(const Body&)> compensate{};
  std::function<void(const Body&)> check{};  // throws to refuse a signal
  std::function<bool()> predicate{};         // of a condition
  std::source_location place{};
};

// A command or a branch, and its outcome. It lives as long as the attempt.
struct Awaited {
  bool done() const { return rank != 0; }

  uint64_t number = 0;             // of a command
  std::unique_ptr<Strand> branch;  // otherwise
  Command command;                 // its views are not kept
  std::string name;
  uint64_t rank = 0;  // of its outcome among the attempt's, from 1
  Body value;
  std::exception_ptr error;
  bool withdrawn = false;
  std::vector<Strand*> waiters;
  bool observed = false;  // the program has got the branch's error, or has cancelled it in time
  bool handling = false;  // a handler has the signal, and has not ended

  uint32_t last_try = 0;
  uint32_t tries_running = 0;
  bool reclaimed = false;         // a borrowed step must not be tried any more
  std::exception_ptr thrown;      // by the last try
  std::optional<JobsAction> due;  // a try that the waiter runs on its own thread
};

class Commands {
 public:
  Commands(const JobsWorker& worker, uint64_t token, std::mutex& mutex)
      : worker_(worker), token_(token), mutex_(mutex) {}

  Awaited& at(uint64_t number) { return *all_.at(number - 1); }

  Awaited& issue(Command&& command, bool concurrent, JobsTiming timing, uint32_t branch) {
    const uint64_t number = all_.size() + 1;
    if (const std::optional<JobsChildOptions>& options = command.options) {
      Arguments().text(command.name);  // if `issue` threw, the next command would get these options
      worker_.configure(token_, number, options->priority, options->tags, options->attempts_max,
                        options->backoff, options->attempt_timeout, options->retention);
      if (options->confined || !options->allow.empty() || !options->secrets.empty() ||
          !options->paths.empty())
        worker_.confine(token_, number, options->allow, options->secrets, options->paths);
    }
    if (command.cancel_grace != Duration::zero()) worker_.cancel_grace(token_, number, command.cancel_grace);
    const Body none;
    const Body& data = command.data != nullptr ? *command.data : none;
    const bool compensable = command.compensate && command.kind != JobsCommand::kDefer;
    worker_.issue(token_, number, command.kind, command.name, command.target, command.id, data.data,
                  data.encoding == Encoding::kJson, command.duration, compensable, concurrent, timing, branch,
                  command.place.file_name() + (':' + std::to_string(command.place.line())));
    Awaited& issued = *all_.emplace_back(std::make_unique<Awaited>());
    issued.number = number;
    issued.name = command.name;
    issued.command = std::move(command);
    return issued;
  }

  // Does nothing to a branch, or to a command that has its outcome.
  void set_withdrawn(Awaited& one, bool withdrawn) {
    if (one.branch || one.done() || std::exchange(one.withdrawn, withdrawn) == withdrawn) return;
    worker_.change(token_, one.number, withdrawn ? JobsChange::kWithdraw : JobsChange::kResume, {});
  }

  void cancel(Awaited& one) {
    if (one.done()) return;
    if (!one.branch) {
      set_withdrawn(one, false);
      return worker_.change(token_, one.number, JobsChange::kCancel, {});
    }
    one.observed = true;
    if (std::exchange(one.branch->cancelled, true) || one.branch->awaited == nullptr) return;
    for (Awaited* awaited : *one.branch->awaited) cancel(*awaited);
  }

  void report_failure(const Awaited& branch) {
    if (branch.observed) return;
    worker_.change(token_, branch.branch->number, JobsChange::kFailBranch, judge(branch.error).second);
  }
  // Takes that report back, because the program gets the error.
  void observe(Awaited& branch) {
    if (std::exchange(branch.observed, true)) return;
    worker_.change(token_, branch.branch->number, JobsChange::kAwaitBranch, {});
  }

  // Reports the end of the signal's handler. The failure of one that was cancelled only refuses the signal.
  void reply(const Awaited& signal, const Body& result, const std::exception_ptr& failure, bool cancelled) {
    const auto [end, text] = judge(failure);
    worker_.reply(token_, signal.number, failure && cancelled ? JobsTry::kRejected : end, cause_of(failure),
                  result.data, result.encoding == Encoding::kJson, text);
  }

  // Stores the outcome that `action` delivers. False if it is a signal that the program refuses.
  bool accept(Lock& lock, Awaited& one, JobsAction& action) {
    if (action.kind == JobsActionKind::kError) {
      one.error = std::make_exception_ptr(Error(static_cast<Code>(action.status), action.text));
    } else if (action.kind == JobsActionKind::kStepError) {
      one.error = std::make_exception_ptr(StepError(one.name, action.text, action.data));
    } else if (action.kind == JobsActionKind::kRaise) {
      one.error = one.thrown;
    } else if (action.kind == JobsActionKind::kSkipped) {
      one.value = json("null");
    } else {
      one.value = take_body(action);
      return !one.command.check || check_signal(lock, one);
    }
    return true;
  }
  static Body take_body(JobsAction& action) {
    return RpcBody{std::move(action.data), action.json ? Encoding::kJson : Encoding::kRaw};
  }

  // The command whose error is `failure` or is nested in it, or 0.
  uint64_t cause_of(const std::exception_ptr& failure) const {
    if (!failure) return 0;
    for (const auto& one : all_) {
      if (one->error == failure) return one->number;
    }
    try {
      std::rethrow_exception(failure);
    } catch (const std::nested_exception& wrapper) {
      return cause_of(wrapper.nested_ptr());
    } catch (...) {
      return 0;
    }
  }

  // Runs a try on this thread.
  void run_try(Lock& lock, Awaited& step, const JobsAction& action, const std::stop_token& stop) {
    const CurrentStep current{Cancellable(stop), action.key, action.attempt};
    const bool reclaimed = step.reclaimed;
    Body value;
    const auto run = [&] {
      if (reclaimed) throw PermanentError("the call that issued the step has ended");
      value = step.command.run();
    };
    ++step.tries_running;
    lock.unlock();
    const std::exception_ptr failure = failure_of(run, &current);
    lock.lock();
    if (--step.tries_running == 0) try_ended_.notify_all();
    if (action.number == step.last_try) step.thrown = failure;
    complete(step, action.number, value, failure);
  }

  // Runs a try on another thread.
  void post_try(Awaited& step, JobsAction action) {
    pool_->post(key_of(step), [this, &step, action = std::move(action)](const std::stop_token& stop) {
      const OriginScope scope(handler_);
      Lock lock(mutex_);
      run_try(lock, step, action, stop);
    });
  }

  void stop_try(Lock& lock, const Awaited& step) {
    const uint64_t key = key_of(step);
    lock.unlock();
    pool_->cancel(key);
    lock.lock();
  }
  void stop_all(Lock& lock) {
    for (size_t i = all_.size(); i-- > 0;) {
      if (all_[i]->last_try != 0 && !all_[i]->done()) stop_try(lock, *all_[i]);
    }
  }

  // Waits until no try uses the caller's stack.
  void reclaim(Lock& lock, const std::vector<Awaited*>& steps) {
    for (Awaited* step : steps) step->reclaimed = step->command.borrowed;
    for (const Awaited* step : steps) {
      while (step->reclaimed && step->tries_running != 0) try_ended_.wait(lock);
    }
  }

  // Waits for all tries. Requires: the lock is not held.
  void close() { pool_.reset(); }

 private:
  static uint64_t key_of(const Awaited& step) { return step.number << 32U | step.last_try; }

  static std::pair<JobsTry, std::string> judge(const std::exception_ptr& failure) {
    if (!failure) return {JobsTry::kReturned, ""};
    try {
      std::rethrow_exception(failure);
    } catch (const PermanentError& error) {
      return {JobsTry::kRejected, error.what()};
    } catch (...) {
      return {JobsTry::kFailed, exception_text()};
    }
  }

  void complete(const Awaited& step, uint32_t number, const Body& value, const std::exception_ptr& failure) {
    const auto [end, text] = judge(failure);
    try {
      worker_.complete(token_, step.number, number, end, value.data, value.encoding == Encoding::kJson, text);
    } catch (const Error&) {
      // The engine has failed the attempt, and the next turn says so.
    }
  }

  bool check_signal(Lock& lock, Awaited& wait) {
    lock.unlock();
    try {
      wait.command.check(wait.value);
    } catch (...) {
      lock.lock();
      worker_.change(token_, wait.number, JobsChange::kRefuse, exception_text());
      return false;
    }
    lock.lock();
    return true;
  }

  const JobsWorker& worker_;
  const uint64_t token_;
  const uint64_t handler_ = current_origin().handler;
  std::mutex& mutex_;
  std::vector<std::unique_ptr<Awaited>> all_;  // by number, from 1
  std::condition_variable try_ended_;
  std::optional<Pool> pool_{std::in_place};
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
