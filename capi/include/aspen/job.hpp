// Functions as the workers of jobs (Node::work).
#pragma once

#include <future>  // not used here, but programs rely on it

#include "service.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Thrown by a job's handler, it fails the job without further attempts.
struct PermanentError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Thrown through a workflow's handler when it waits, is paused, was cancelled, or has replayed its steps to
// compensate them. It is no std::exception, so that a handler's own `catch` lets it pass.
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
  // Waits for another job. Unlike Node::jobs_result it throws if only this worker, which is full, can run it.
  Body result_of(std::string_view job) const { return body_of(worker_.result(token, job).get()); }

 protected:
  static Body body_of(const auto& value) {
    return RpcBody{value.data, value.json ? Encoding::kJson : Encoding::kRaw};
  }

  const JobsWorker& worker_;
};

namespace detail {

// `Attempt` is Job or Workflow.
template <class Attempt>
struct JobDispatcher {
  void operator()(const JobsWorker& worker, Pool& pool, JobsRequest request) const {
    const uint64_t token = request.token;
    if (request.cancel) return pool.cancel(token);
    pool.post(token, [this, &worker, token, request = std::move(request)](std::stop_token stop) mutable {
      const OriginScope scope(request.handler);
      // Destroyed after the answer, because a Workflow then waits for the steps that ignore their stop.
      Attempt attempt(std::move(request), worker, std::move(stop));
      try {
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
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
