// One attempt of a workflow: runs its function and its compensations, and performs the engine's actions.
//
// Thread safety: full, except that run() and close() belong to the thread that made it.
#pragma once

#include <algorithm>

#include "commands.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Spawned branches of one workflow that have not ended. Each has a thread.
inline constexpr size_t kBranchesMax = 1000;

namespace detail {

class WorkflowRun {
 public:
  WorkflowRun(const JobsWorker& worker, uint64_t token, std::stop_token stop)
      : worker_(worker), token_(token), stop_(std::move(stop)), commands_(worker, token, mutex_) {}

  // Returns or throws the attempt's answer.
  void run(const std::function<void()>& function) {
    Lock lock(mutex_);
    std::exception_ptr failure = drive(lock, function, nullptr);
    while (compensation_) {
      strands_.finish(lock);
      strands_.restart();
      JobsAction action = *std::exchange(compensation_, std::nullopt);
      const CurrentStep step{Cancellable(stop_), action.key, std::max(action.attempt, 1U)};
      const Awaited& undone = commands_.at(action.command);
      const auto compensate = [&] { undone.command.compensate(Commands::take_body(action)); };
      if (const std::exception_ptr failed = drive(lock, compensate, &step)) failure = failed;
    }
    if (broken_ || failure) std::rethrow_exception(broken_ ? broken_ : failure);
  }

  // Waits for the branches and steps that are left.
  void close() {
    Lock lock(mutex_);
    strands_.unwind(false);
    strands_.finish(lock);
    lock.unlock();
    commands_.close();
  }

  // Issues a command whose outcome is awaited later, or that has none.
  Awaited& issue(Command command, bool concurrent) {
    Lock lock(mutex_);
    if (concurrent) throw_if_cancelled();
    return issue(lock, std::move(command), concurrent);
  }

  // Issues commands, and waits for all of them. Nobody else gets their outcomes.
  std::vector<Body> perform(Command* commands, size_t count) {
    Lock lock(mutex_);
    throw_if_cancelled();
    std::vector<Awaited*> issued;
    try {
      for (size_t i = 0; i < count; ++i) issued.push_back(&issue(lock, std::move(commands[i]), false));
      await(lock, issued, count);
    } catch (...) {
      commands_.reclaim(lock, issued);
      throw;
    }
    commands_.reclaim(lock, issued);
    std::vector<Body> values;
    values.reserve(count);
    for (Awaited* one : issued) values.push_back(std::move(value_of(*one)));
    return values;
  }

  // The index and the value of the choice that ended first. The others are withdrawn.
  std::pair<size_t, Body> select(const std::vector<Awaited*>& choices) {
    Lock lock(mutex_);
    await(lock, choices, 1);
    size_t first = 0;
    for (size_t i = 0; i < choices.size(); ++i) {
      Awaited& one = *choices[i];
      if (one.done() && (!choices[first]->done() || one.rank < choices[first]->rank)) first = i;
      if (one.waiters.empty()) commands_.set_withdrawn(one, true);
    }
    return {first, value_of(*choices[first])};
  }

  // Starts a branch that issues `receive` for each signal, and calls `handler` with its value.
  Awaited& on(const Command& receive, std::function<Body(const Body&)> handler) {
    const std::string name(receive.name);
    Lock lock(mutex_);
    if (std::ranges::count(handlers_.branches, name, &Awaited::name) != 0) {
      throw Error(Code::kInvalidArgument,
                  "the signal \"" + name + "\" has a handler already; call on() once for each name");
    }
    lock.unlock();
    Awaited& branch = spawn([this, name, command = receive, handler = std::move(handler)]() mutable {
      command.name = name;
      handle_signals(command, handler);
      return Body();
    });
    lock.lock();
    branch.name = name;
    handlers_.branches.push_back(&branch);
    return branch;
  }

  // Outside a handler, it returns when the handlers have had the signals that were left.
  void close_signals(Command command) {
    perform(&command, 1);
    Lock lock(mutex_);
    handlers_.closed = true;
    join_handlers(lock);
  }

  // Like close_signals, but other waits stay open. It does nothing without a handler.
  void drain_handlers() {
    Lock lock(mutex_);
    if (handlers_.closed || handlers_.branches.empty()) return join_handlers(lock);
    lock.unlock();
    close_signals({.kind = JobsCommand::kCloseSignals, .name = "handlers"});
  }

  // Ends the caller's own handler, and waits for the others that run. Those take no further signal.
  void finish_handlers() {
    Lock lock(mutex_);
    suspend_if_unwinding(lock);
    if (Awaited* own = own_signal()) reply(*own, json("null"), nullptr, false);
    if (handlers_.running == 0) return;
    if (!handlers_.idle) handlers_.idle = std::make_unique<Awaited>();
    join(lock, *handlers_.idle);
  }

  [[noreturn]] void await_unwinding() {
    Lock lock(mutex_);
    for (;;) await(lock, {}, 1);
  }

  Awaited& spawn(std::function<Body()> function) {
    Lock lock(mutex_);
    suspend_if_unwinding(lock);
    if (strands_.current() == nullptr) {
      throw Error(Code::kInvalidArgument,
                  "spawn was called by a step or by another thread; call it from the workflow or a branch");
    }
    if (strands_.branches() == kBranchesMax) {
      throw Error(Code::kLimitExceeded, "a workflow has at most " + std::to_string(kBranchesMax) +
                                            " branches at once; step_of and child_of need no branch");
    }
    Awaited& spawned = *branches_.emplace_back(std::make_unique<Awaited>());
    spawned.branch = std::make_unique<Strand>();
    spawned.branch->number = static_cast<uint32_t>(branches_.size());
    spawned.branch->received = strands_.current()->received;
    spawned.command.run = std::move(function);
    strands_.start(*spawned.branch, mutex_, [this, &spawned](Lock& held) { run_branch(held, spawned); });
    return spawned;
  }

  bool done(const Awaited& one) {
    const Lock lock(mutex_);
    return one.done();
  }

  void cancel(Awaited& one) {
    const Lock lock(mutex_);
    if (!strands_.unwinding()) commands_.cancel(one);
  }

  // The program no longer has a handle of `one`. A branch has ended when this returns.
  void drop(Awaited& one) {
    Lock lock(mutex_);
    if (!strands_.unwinding()) {
      if (one.command.kind == JobsCommand::kWait || one.command.kind == JobsCommand::kSleep)
        commands_.set_withdrawn(one, true);
      if (one.branch) commands_.cancel(one);
    }
    Strand* self = strands_.current();
    if (!one.branch || self == nullptr || self == one.branch.get()) return;
    one.waiters.push_back(self);
    while (!one.done()) {
      if (strands_.unwinding()) strands_.unwind_next(*one.branch);
      strands_.block(lock, *self);
    }
    std::erase(one.waiters, self);
  }

 private:
  // Those of one function or compensation.
  struct Handlers {
    std::vector<Awaited*> branches;  // each has its signal's name
    size_t running = 0;
    bool closed = false;
    std::unique_ptr<Awaited> idle;  // finish_handlers() makes it, and it ends when no handler runs
  };

  // Runs the workflow's function or a compensation, and then turns until `compensate` or `leave`.
  std::exception_ptr drive(Lock& lock, const std::function<void()>& function, const CurrentStep* step) {
    ended_ = false;
    handlers_ = Handlers();
    conditions_.clear();
    lock.unlock();
    std::exception_ptr failure = failure_of(function, step);
    lock.lock();
    if (strands_.unwinding()) return std::make_exception_ptr(Suspended());
    ended_ = true;
    worker_.end(token_, failure != nullptr, commands_.cause_of(failure));
    strands_.block(lock, *strands_.current());
    return failure;
  }

  void run_branch(Lock& lock, Awaited& spawned) {
    const bool wanted = !strands_.unwinding();
    lock.unlock();
    if (wanted) spawned.error = failure_of([&] { spawned.value = spawned.command.run(); }, nullptr);
    spawned.command.run = nullptr;  // its captures may have handles, which wait when they are destroyed
    lock.lock();
    if (strands_.unwinding()) {
      spawned.error = std::make_exception_ptr(Suspended());
    } else if (spawned.error) {
      commands_.report_failure(spawned);
    }
    settle(spawned);
  }

  // Returns when no signal is left, a new run is due, or the branch has been cancelled.
  void handle_signals(const Command& receive, const std::function<Body(const Body&)>& handler) {
    Lock lock(mutex_);
    Strand& self = *strands_.current();
    const Awaited& branch = *branches_[self.number - 1];
    while (!handlers_.idle && !branch.observed) {
      Awaited& signal = issue(lock, Command(receive), true);
      await(lock, {&signal}, 1);
      try {
        value_of(signal);
      } catch (const Error& error) {
        if (error.code == Code::kDeadlineExceeded) return;
        throw;
      }
      self.received = &signal;
      signal.handling = true;
      ++handlers_.running;
      Body result;
      lock.unlock();
      const std::exception_ptr failure = failure_of([&] { result = handler(signal.value); }, nullptr);
      lock.lock();
      suspend_if_unwinding(lock);
      if (signal.handling) {
        reply(signal, result, failure, branch.observed);
      } else if (failure) {  // of continue_as_new, which has replied
        std::rethrow_exception(failure);
      }
    }
  }

  void reply(Awaited& signal, const Body& result, const std::exception_ptr& failure, bool cancelled) {
    signal.handling = false;
    if (--handlers_.running == 0 && handlers_.idle) settle(*handlers_.idle);
    commands_.reply(signal, result, failure, cancelled);
  }

  // The signal whose handler is the caller, or null.
  Awaited* own_signal() const {
    const Strand* self = strands_.current();
    return self != nullptr && self->received != nullptr && self->received->handling ? self->received
                                                                                    : nullptr;
  }

  void join_handlers(Lock& lock) {
    if (own_signal() != nullptr) return;
    for (size_t i = 0; i < handlers_.branches.size();) join(lock, *handlers_.branches[i++]);  // it may grow
  }

  // Unlike await(), it does not pass the caller's cancellation on. A guest does not wait.
  void join(Lock& lock, Awaited& one) {
    Strand* self = strands_.current();
    if (self == nullptr) return;
    one.waiters.push_back(self);
    while (!one.done() && !strands_.unwinding()) strands_.block(lock, *self);
    std::erase(one.waiters, self);
    suspend_if_unwinding(lock);
  }

  // Ends the oldest condition whose predicate holds or throws. False if there is none.
  bool meet_condition(Lock& lock) {
    if (ended_ || !strands_.all_blocked()) return false;
    std::erase_if(conditions_, [](const Awaited* one) { return one->done(); });
    for (Awaited* one : std::vector(conditions_)) {
      bool holds = false;
      lock.unlock();
      const std::exception_ptr failure = failure_of([&] { holds = one->command.predicate(); }, nullptr);
      lock.lock();
      if (!holds && !failure) continue;
      commands_.set_withdrawn(*one, true);
      one->value = json("true");
      one->error = failure;
      settle(*one);
      return true;
    }
    return false;
  }

  Awaited& issue(Lock& lock, Command&& command, bool concurrent) {
    suspend_if_unwinding(lock);
    const Strand* self = strands_.current();
    const bool overlaps = self != nullptr ? guests_waiting_ != 0 : waiting_ != 0 || running_step != nullptr;
    const JobsTiming alone = self != nullptr ? JobsTiming::kTurn : JobsTiming::kStray;
    Awaited& issued =
        commands_.issue(std::move(command), concurrent || strands_.branches() != 0,
                        overlaps ? JobsTiming::kRace : alone, self != nullptr ? self->number : 0);
    if (issued.command.predicate) conditions_.push_back(&issued);
    return issued;
  }

  // Waits until `count` of `awaited` have ended.
  void await(Lock& lock, const std::vector<Awaited*>& awaited, size_t count) {
    const auto ended = [&] {
      size_t done = 0;
      for (const Awaited* one : awaited) done += one->done() ? 1 : 0;
      return done >= count;
    };
    suspend_if_unwinding(lock);
    if (ended()) return;
    Strand guest{.guest = true};
    Strand& self = strands_.current() != nullptr ? *strands_.current() : guest;
    for (Awaited* one : awaited) {
      commands_.set_withdrawn(*one, false);
      if (self.cancelled) commands_.cancel(*one);
    }
    for (Awaited* one : awaited) one->waiters.push_back(&self);
    self.awaited = &awaited;
    ++waiting_;
    guests_waiting_ += self.guest ? 1 : 0;
    while (!strands_.unwinding() && !ended()) {
      strands_.block(lock, self);
      for (Awaited* one : awaited) run_due_try(lock, *one, self);
    }
    guests_waiting_ -= self.guest ? 1 : 0;
    --waiting_;
    self.awaited = nullptr;
    for (Awaited* one : awaited) std::erase(one->waiters, &self);
    suspend_if_unwinding(lock);
  }

  // Nobody sees `stop` or `leave` meanwhile, so the try is cancelled with the attempt.
  void run_due_try(Lock& lock, Awaited& step, Strand& self) {
    if (!step.due || strands_.unwinding()) return;
    self.in_step = true;
    commands_.run_try(lock, step, *std::exchange(step.due, std::nullopt), stop_);
    self.in_step = false;
  }

  Body& value_of(Awaited& one) {
    if (!one.error) return one.value;
    if (one.branch) commands_.observe(one);
    if (Strand* self = strands_.current()) self->cancelled = false;
    std::rethrow_exception(one.error);
  }

  // For a branch that was cancelled between two waits, or whose step ended well all the same.
  void throw_if_cancelled() {
    Strand* self = strands_.current();
    if (self != nullptr && !strands_.unwinding() && std::exchange(self->cancelled, false))
      throw Error(Code::kCancelled, "the branch was cancelled");
  }

  void suspend_if_unwinding(Lock& lock) {
    if (!strands_.unwinding()) return;
    if (Strand* self = strands_.current()) strands_.block(lock, *self);  // younger strands unwind first
    throw Suspended();
  }

  void settle(Awaited& one) {
    one.rank = ++outcomes_;
    for (Strand* waiter : one.waiters) strands_.wake(*waiter);
  }

  void turn(Lock& lock) {
    try {
      if (meet_condition(lock)) return;
      const Op<std::vector<JobsAction>> asked = worker_.turn(token_);
      lock.unlock();
      std::vector<JobsAction> actions = asked.get();
      lock.lock();
      for (JobsAction& action : actions) act(lock, action);
    } catch (...) {
      if (!lock) lock.lock();
      broken_ = std::current_exception();
      leave(lock);
    }
  }

  void act(Lock& lock, JobsAction& action) {
    if (action.kind == JobsActionKind::kLeave) return leave(lock);
    Awaited& one = commands_.at(action.command);
    if (action.kind == JobsActionKind::kCompensate) {
      compensation_ = std::move(action);
      strands_.unwind(false);
    } else if (action.kind == JobsActionKind::kStop) {
      commands_.stop_try(lock, one);
    } else if (action.kind == JobsActionKind::kRun) {
      one.last_try = action.number;
      if (!action.alone || !one.command.borrowed || one.waiters.empty())
        return commands_.post_try(one, std::move(action));
      one.due = std::move(action);
      strands_.wake(*one.waiters.front());
    } else if (!one.done() && commands_.accept(lock, one, action)) {
      settle(one);
    }
  }

  void leave(Lock& lock) {
    commands_.stop_all(lock);
    strands_.unwind(ended_);  // the function's answer must not wait for a branch whose step hangs
  }

  const JobsWorker& worker_;
  const uint64_t token_;
  const std::stop_token stop_;
  std::mutex mutex_;
  Commands commands_;
  Strands strands_{[this](Lock& lock) { turn(lock); }};
  std::vector<std::unique_ptr<Awaited>> branches_;
  Handlers handlers_;
  std::vector<Awaited*> conditions_;  // the oldest first
  uint64_t outcomes_ = 0;
  size_t waiting_ = 0;  // threads in await()
  size_t guests_waiting_ = 0;
  bool ended_ = false;                      // the function or the current compensation
  std::optional<JobsAction> compensation_;  // the one that is due
  std::exception_ptr broken_;               // why the engine gave no turn
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
