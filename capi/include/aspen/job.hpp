// Functions as the workers of jobs and workflows (Node::work, Node::workflow).
#pragma once

#include <exception>
#include <map>

#include "service.hpp"

namespace aspen::inline v1 {

// Thrown by a job's handler, it fails the job without further attempts.
struct PermanentError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Thrown through a workflow's handler when it sleeps, was cancelled, or has replayed its steps to compensate
// them. It is no std::exception, so that a handler's own `catch` lets it pass.
struct Suspended {};

// One attempt of a job. It is cancelled with the job, at its timeout, or when the worker loses its lease.
class Job : public JobsRequest, public Cancellable {
 public:
  Job(JobsRequest request, const JobsWorker& worker, std::stop_token stop)
      : JobsRequest(std::move(request)), Cancellable(std::move(stop)), worker_(worker) {}

  // Neither waits. `percent` is 0 to 100.
  void progress(uint32_t percent, std::string_view note = {}) const {
    worker_.progress(token, percent, note);
  }
  void log(std::string_view text) const { worker_.log(token, text); }

 protected:
  const JobsWorker& worker_;
};

// The attempt of a workflow, whose handler runs again after a crash, a retry or a sleep.
//
// Thread safety: the handler's thread only.
class Workflow : public Job {
 public:
  using Job::Job;
  using Compensation = std::function<void(const Body&)>;

  // Calls `run` and records its value, or returns the value that an earlier attempt recorded. If the workflow
  // later fails or is cancelled, `compensate` gets that value. It runs after the handler has returned, so it
  // must capture the handler's variables by value.
  template <class Run>
  Body step(std::string_view name, Run run, Compensation compensate = {}) {
    const JobsStep begun = unless_stopped(worker_.step(token, name, compensate != nullptr).get());
    if (compensate) compensations_[begun.key] = std::move(compensate);
    if (begun.recorded) return body_of(begun);
    Body value = detail::returned_body(std::move(run)).value_or(Body());
    worker_.record(token, begun.key, value.data, value.encoding == Encoding::kJson).get();
    return value;
  }

  // Frees the worker. After `duration` any worker runs the handler again, and there this returns.
  void sleep(Duration duration) { unless_stopped(worker_.sleep(token, duration).get()); }

  // Runs the handler, and then the compensations that the engine asks for.
  template <class Handler>
  std::optional<Body> run(Handler& handler) {
    std::optional<Body> result;
    std::exception_ptr failure;
    try {
      result = detail::returned_body([&] { return handler(*this); });
    } catch (...) {
      failure = std::current_exception();
    }
    for (JobsCompensation next; !(next = worker_.unwind(token, next.key).get()).key.empty();)
      compensations_.at(next.key)(body_of(next));
    if (failure) std::rethrow_exception(failure);
    return result;
  }

 private:
  static Body body_of(const auto& value) {
    return RpcBody{value.data, value.json ? Encoding::kJson : Encoding::kRaw};
  }

  static JobsStep unless_stopped(JobsStep step) {
    if (step.stop) throw Suspended();
    return step;
  }

  std::map<std::string, Compensation> compensations_;  // by the step's key
};

namespace detail {

// `Attempt` is Job or Workflow.
template <class Attempt>
struct JobDispatcher {
  void operator()(const JobsWorker& worker, Pool& pool, JobsRequest request) const {
    const uint64_t token = request.token;
    if (request.cancel) return pool.cancel(token);
    pool.post(token, [this, &worker, token, request = std::move(request)](std::stop_token stop) mutable {
      try {
        Attempt attempt(std::move(request), worker, std::move(stop));
        const Body result = run(attempt).value_or(Body());
        worker.succeed(token, result.data, result.encoding == Encoding::kJson);
      } catch (const PermanentError& error) {
        worker.fail(token, error.what(), true);
      } catch (const Suspended&) {
        worker.fail(token, "the workflow stops here", false);
      } catch (...) {
        worker.fail(token, exception_text(), false);
      }
    });
  }

  std::function<std::optional<Body>(Attempt&)> run;
};

}  // namespace detail
}  // namespace aspen::inline v1
