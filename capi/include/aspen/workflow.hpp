// Functions as workflows (Node::workflow). docs/guides/workflows.md is the guide.
//
//   node.workflow("order", [](aspen::Workflow& flow) {
//     flow.step("charge", {.attempts_max = 5}, [&] { return charge(flow.payload, aspen::current_step().key);
//     }); return flow.select({{"approved", flow.signal_of("approval")}, {"late", flow.timer(72h)}}).name;
//   });
#pragma once

#include <concepts>

#include "recorded.hpp"
#include "workflow_run.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// The attempt of a workflow, whose handler runs again after a crash, a retry or a wait. A call that waits
// frees the worker if nothing else runs. The last parameter, `place`, is for error messages.
//
// Thread safety: for the handler and its branches. Calls from steps and other threads work too. Calls that
// overlap need distinct names, or they pause a strict run.
class Workflow : public Job {
 public:
  using Compensation = std::function<void(const Body&)>;
  // Throws if a signal's value is unusable. That signal is dropped, and the wait goes on.
  using SignalCheck = std::function<void(const Body&)>;
  using Place = std::source_location;

  // A command or a branch that is under way. Destroying it withdraws a signal's wait or a timer, and lets a
  // step or a child go on. A branch is cancelled and waited for, as by std::jthread.
  //
  // A branch's error that neither result() nor select() throws shows in the job's log. With the defaults of
  // 0.5, it also pauses the run at its end.
  class [[nodiscard("destroying a Handle ends its wait or branch; keep it, or call detach()")]] Handle {
   public:
    Handle(Handle&& other) noexcept : run_(std::move(other.run_)), awaited_(other.awaited_) {}
    Handle& operator=(Handle other) noexcept {
      run_.swap(other.run_);
      std::swap(awaited_, other.awaited_);
      return *this;
    }
    ~Handle() {
      if (const auto run = run_.lock()) run->drop(*awaited_);
    }

    // Waits for the value, or throws the error.
    Body result() const { return owner()->select({awaited_}).second; }
    bool done() const { return owner()->done(*awaited_); }
    // A wait then throws kCancelled. A step or a child is asked to stop, and has its own outcome. In a
    // branch, what it waits for is cancelled.
    void cancel() const { owner()->cancel(*awaited_); }
    // Lets it go on until the workflow ends, and empties the handle. A branch then outlives its parent's
    // variables, so it must have captured them by value.
    void detach() { run_.reset(); }

   private:
    friend Workflow;
    Handle(const std::shared_ptr<detail::WorkflowRun>& run, detail::Awaited& awaited)
        : run_(run), awaited_(&awaited) {}

    std::shared_ptr<detail::WorkflowRun> owner() const {
      if (auto run = run_.lock()) return run;
      throw Error(Code::kInvalidArgument, "the handle was moved from or detached, or its attempt has ended");
    }

    std::weak_ptr<detail::WorkflowRun> run_;
    detail::Awaited* awaited_;
  };

  // Keeps the variables of a signal's handler alive for as long as it may run. Destroying it closes the run's
  // signals, and waits until all handlers have had those that were left. An exception cancels it instead.
  class [[nodiscard(
      "destroying a SignalHandler closes the signals; keep it, or detach() it")]] SignalHandler {
   public:
    SignalHandler(SignalHandler&&) noexcept = default;
    SignalHandler& operator=(SignalHandler&&) = delete;
    ~SignalHandler() {
      const auto run = branch_.run_.lock();
      if (!run || std::uncaught_exceptions() != exceptions_) return;
      // If the attempt ends meanwhile, the next call throws again.
      detail::failure_of([&] { run->drain_handlers(); }, nullptr);
    }

    // Lets it go on until the workflow ends. The handler must then have captured its variables by value.
    void detach() { branch_.detach(); }

   private:
    friend Workflow;
    explicit SignalHandler(Handle branch) : branch_(std::move(branch)) {}

    Handle branch_;
    int exceptions_ = std::uncaught_exceptions();
  };

  Workflow(JobsRequest request, const JobsWorker& worker, const std::stop_token& stop)
      : Job(std::move(request), worker, stop),
        run_(std::make_shared<detail::WorkflowRun>(worker, token, stop)) {}
  Workflow(const Workflow&) = delete;
  Workflow& operator=(const Workflow&) = delete;
  ~Workflow() { run_->close(); }

  // Calls `run` and records its value, or returns the value that an earlier attempt recorded. If the workflow
  // later fails or is cancelled, `compensate` gets that value. It runs after the handler has returned, so it
  // must capture the handler's variables by value. It may use this Workflow.
  template <class Run>
  Body step(std::string_view name, Run run, Compensation compensate = {}, Place place = Place::current()) {
    return perform(step_command(name, nullptr, borrow(run), true, std::move(compensate), place));
  }
  // Throws StepError after the last try. With a timeout, a try may outlast this call and overlap the next
  // try, so `run` must capture the handler's variables by value.
  template <class Run>
  Body step(std::string_view name, const StepPolicy& policy, Run run, Compensation compensate = {},
            Place place = Place::current()) {
    const bool borrowed = policy.timeout == Duration::zero();
    return perform(step_command(name, &policy, borrowed ? borrow(run) : own(std::move(run)), borrowed,
                                std::move(compensate), place));
  }

  struct Branch {
    std::function<Body()> run;
    Compensation compensate = {};
  };
  // Runs steps, each on a thread, and returns their values by name. It throws once all have ended.
  std::map<std::string, Body> parallel(const std::map<std::string, Branch>& steps,
                                       Place place = Place::current()) {
    std::vector<detail::Command> commands;
    commands.reserve(steps.size());
    for (const auto& [name, one] : steps)
      commands.push_back(step_command(name, nullptr, borrow(one.run), true, one.compensate, place));
    std::vector<Body> outcomes = run_->perform(commands.data(), commands.size());
    std::map<std::string, Body> values;
    auto outcome = outcomes.begin();
    for (const auto& one : steps) values[one.first] = std::move(*outcome++);
    return values;
  }

  // Registers a compensation that belongs to no step.
  void defer(std::string_view name, std::function<void()> compensate, Place place = Place::current()) {
    run_->issue({.kind = JobsCommand::kDefer,
                 .name = name,
                 .compensate = [undo = std::move(compensate)](const Body&) { undo(); },
                 .place = place},
                false);
  }

  void sleep(Duration duration, Place place = Place::current()) { perform(sleep_command(duration, place)); }

  // The value of the next signal `name`. After `timeout`, unless that is zero, it throws kDeadlineExceeded.
  Body wait(std::string_view name, Duration timeout = {}, SignalCheck check = {},
            Place place = Place::current()) {
    return perform(wait_command(name, timeout, std::move(check), place));
  }

  // Calls `handler(const Body&)` for each signal `name`, one at a time and in order. It runs as a branch, and
  // may use this Workflow. Node::jobs_send_request gets its result. A PermanentError refuses the signal. The
  // recorded failure of a step or a child refuses a request. Any other exception pauses the run.
  //
  // Call close_signals() before you compute a result from the handler's variables. Throws kInvalidArgument if
  // `name` has a handler already.
  template <class Function>
  SignalHandler on(std::string_view name, Function handler, SignalCheck check = {},
                   Place place = Place::current()) {
    const auto call = [owned = std::make_shared<Function>(std::move(handler))](const Body& value) {
      return detail::returned_body([&] { return (*owned)(value); }).value_or(Body());
    };
    const detail::Command receive{
        .kind = JobsCommand::kHandle, .name = name, .check = std::move(check), .place = place};
    return SignalHandler(Handle(run_, run_->on(receive, call)));
  }

  // Waits until handlers or other branches have made `predicate` true. After `timeout`, unless that is zero,
  // it returns false. `predicate` is called whenever all branches wait, and must only read variables.
  bool condition(std::function<bool()> predicate, Duration timeout = {}, Place place = Place::current()) {
    if (predicate()) return true;
    return begin({.kind = JobsCommand::kCondition,
                  .duration = wait_limit(timeout),
                  .predicate = std::move(predicate),
                  .place = place})
               .result()
               .data == "true";
  }

  // Submits a child job, once, and returns its id. It is cancelled if this workflow ends first.
  std::string start(std::string_view kind, const Body& input = {}, const JobsChildOptions& options = {},
                    Place place = Place::current()) {
    return perform(child_command(JobsCommand::kStart, kind, input, options, {}, place)).data;
  }
  // The result of a child. Throws kRemoteError if it failed or was cancelled.
  Body join(std::string_view job, Place place = Place::current()) {
    return perform({.kind = JobsCommand::kJoin, .name = job, .place = place});
  }
  // Both in one. `compensate` gets the child's result.
  Body child(std::string_view kind, const Body& input = {}, const JobsChildOptions& options = {},
             Compensation compensate = {}, Place place = Place::current()) {
    return perform(child_command(JobsCommand::kChild, kind, input, options, std::move(compensate), place));
  }

  // Like Node::actor_call, and it counts exactly once.
  std::string actor_call(std::string_view kind, std::string_view actor, std::string_view method,
                         std::string_view params = "[]", Place place = Place::current()) {
    const Body data = params;
    return perform({.kind = JobsCommand::kCall,
                    .name = method,
                    .target = kind,
                    .id = actor,
                    .data = &data,
                    .place = place})
        .data;
  }
  // Sends another workflow a signal, once.
  void signal(std::string_view job, std::string_view name, const Body& value = {},
              Place place = Place::current()) {
    perform({.kind = JobsCommand::kSend, .name = name, .target = job, .data = &value, .place = place});
  }
  // Refuses further signals. From then on, a wait throws kDeadlineExceeded if no signal is left. Outside a
  // handler of on(), it returns when those handlers have had the signals that were left.
  void close_signals(Place place = Place::current()) {
    run_->close_signals({.kind = JobsCommand::kCloseSignals, .place = place});
  }

  // Steps that record the time, a number from 0 up to 1, and a UUID of version 4.
  std::chrono::system_clock::time_point now(Place place = Place::current()) {
    return detail::parse_time(step("aspen.now", detail::time_now, {}, place));
  }
  double random(Place place = Place::current()) {
    return detail::parse_number<double>(step("aspen.random", detail::random_fraction, {}, place).data);
  }
  std::string uuid(Place place = Place::current()) {
    const std::string quoted = step("aspen.uuid", detail::random_uuid, {}, place).data;
    return quoted.substr(1, quoted.size() - 2);
  }

  // Publishes a value for Node::jobs_values. It does not wait.
  void set(std::string_view name, const Body& value, Place place = Place::current()) {
    run_->issue({.kind = JobsCommand::kSet, .name = name, .data = &value, .place = place}, false);
  }

  // The forms of wait, sleep, child and step that return at once. A step may outlast the handler's variables,
  // so `run` must capture them by value.
  Handle signal_of(std::string_view name, SignalCheck check = {}, Place place = Place::current()) {
    return begin(wait_command(name, {}, std::move(check), place));
  }
  Handle timer(Duration duration, Place place = Place::current()) {
    return begin(sleep_command(duration, place));
  }
  Handle child_of(std::string_view kind, const Body& input = {}, const JobsChildOptions& options = {},
                  Compensation compensate = {}, Place place = Place::current()) {
    return begin(child_command(JobsCommand::kChild, kind, input, options, std::move(compensate), place));
  }
  template <class Run>
  Handle step_of(std::string_view name, Run run, Compensation compensate = {},
                 Place place = Place::current()) {
    return begin(step_command(name, nullptr, own(std::move(run)), false, std::move(compensate), place));
  }
  template <class Run>
  Handle step_of(std::string_view name, const StepPolicy& policy, Run run, Compensation compensate = {},
                 Place place = Place::current()) {
    return begin(step_command(name, &policy, own(std::move(run)), false, std::move(compensate), place));
  }

  // Runs `function(Workflow&)` as a branch, on a thread. One branch runs at a time, until it waits, so
  // branches share variables without locks; only their steps run in parallel. It may refer to variables that
  // outlive the handle. Throws kLimitExceeded beyond kBranchesMax.
  template <class Function>
  Handle spawn(Function function) {
    return {run_, run_->spawn(own([this, body = std::move(function)]() mutable { return body(*this); }))};
  }

  struct Choice {
    std::string name;
    const Handle& handle;
  };
  struct Selected {
    std::string name;
    Body value;
  };
  // Waits for the handle that ends first, and throws if that has failed. The other handles' commands are
  // withdrawn until they are awaited again, so one timer can bound a loop. A losing branch goes on. With the
  // defaults of 0.5, a losing step goes on too.
  Selected select(const std::vector<Choice>& choices) {
    if (choices.empty()) throw Error(Code::kInvalidArgument, "select needs at least one handle");
    std::vector<detail::Awaited*> awaited;
    for (const Choice& choice : choices) {
      if (choice.handle.owner() != run_)
        throw Error(Code::kInvalidArgument, "the handle \"" + choice.name + "\" is of another workflow");
      awaited.push_back(choice.handle.awaited_);
    }
    auto [index, value] = run_->select(awaited);
    return {choices[index].name, std::move(value)};
  }

  // False for runs that passed this point before the code had this call, and true for all others.
  bool version(std::string_view name, Place place = Place::current()) {
    return perform({.kind = JobsCommand::kVersion, .name = name, .place = place}).data == "true";
  }
  // Lets the following steps `name` use what was recorded under the name `former`.
  void renamed(std::string_view former, std::string_view name) { worker_.renamed(token, former, name); }

  // Starts the workflow again, under its id, with this payload and no steps. Unreceived signals stay.
  // Handlers of on() that are running finish first.
  [[noreturn]] void continue_as_new(const Body& input = {}, Place place = Place::current()) {
    continue_as_new([&] { return input; }, place);
  }
  // Calls `payload` after those handlers, so it sees what they have changed.
  template <std::invocable Function>
  [[noreturn]] void continue_as_new(Function payload, Place place = Place::current()) {
    run_->finish_handlers();
    const Body input = payload();
    run_->issue({.kind = JobsCommand::kContinueAsNew, .data = &input, .place = place}, false);
    run_->await_unwinding();
  }

  // Runs the handler, and then the compensations that the engine asks for.
  template <class Handler>
  std::optional<Body> run(Handler& handler) {
    std::optional<Body> result;
    run_->run([&] {
      result = detail::returned_body([&] { return handler(*this); });
      run_->drain_handlers();
    });
    return result;
  }

 private:
  template <class Run>
  static std::function<Body()> borrow(Run& run) {
    return [&run] { return detail::returned_body([&] { return run(); }).value_or(Body()); };
  }
  // The pointer lets a std::function hold a `run` that cannot be copied.
  template <class Run>
  static std::function<Body()> own(Run run) {
    return [owned = std::make_shared<Run>(std::move(run))] { return borrow(*owned)(); };
  }

  static detail::Command step_command(std::string_view name, const StepPolicy* policy,
                                      std::function<Body()> run, bool borrowed, Compensation compensate,
                                      Place place) {
    detail::Command command{.kind = JobsCommand::kStep,
                            .name = name,
                            .run = std::move(run),
                            .borrowed = borrowed,
                            .compensate = std::move(compensate),
                            .place = place};
    if (policy != nullptr) {
      command.options = JobsChildOptions{.attempts_max = policy->attempts_max,
                                         .backoff = policy->backoff,
                                         .attempt_timeout = policy->timeout};
      command.cancel_grace = policy->cancel_grace;
    }
    return command;
  }
  static detail::Command sleep_command(Duration duration, Place place) {
    return {.kind = JobsCommand::kSleep, .duration = std::max(duration, Duration::zero()), .place = place};
  }
  static Duration wait_limit(Duration timeout) { return timeout < Duration::zero() ? Duration(1) : timeout; }
  static detail::Command wait_command(std::string_view name, Duration timeout, SignalCheck check,
                                      Place place) {
    return {.kind = JobsCommand::kWait,
            .name = name,
            .duration = wait_limit(timeout),
            .check = std::move(check),
            .place = place};
  }
  static detail::Command child_command(JobsCommand how, std::string_view kind, const Body& input,
                                       const JobsChildOptions& options, Compensation compensate,
                                       Place place) {
    return {.kind = how,
            .name = kind,
            .data = &input,
            .options = options,
            .compensate = std::move(compensate),
            .place = place};
  }

  Body perform(detail::Command command) { return std::move(run_->perform(&command, 1).front()); }
  Handle begin(detail::Command command) { return {run_, run_->issue(std::move(command), true)}; }

  const std::shared_ptr<detail::WorkflowRun> run_;
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
