// Objects as replicated state machines (Node::replicate).
#pragma once

#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// The members of a Raft group apply the same commands in the same order. The methods run one at a time. An
// exception reaches the proposer as kInvalidArgument; one from load stops the group on this node.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // Must depend only on the state and its arguments. `time` counts from 1970, and is the same on all members.
  virtual std::string apply(std::string_view command, uint64_t index, Duration time) = 0;
  // Must not change the state.
  virtual std::string query(std::string_view question) = 0;
  virtual std::string save() = 0;
  virtual void load(std::string_view state) = 0;
};

namespace detail {

inline std::string perform(StateMachine& machine, const aspen_job_t& job) {
  const std::string data = to_bytes(job.data, job.data_size);
  if (job.kind == ASPEN_JOB_APPLY) return machine.apply(data, job.index, Duration(job.time_unix_ns));
  if (job.kind == ASPEN_JOB_QUERY) return machine.query(data);
  if (job.kind == ASPEN_JOB_SAVE) return machine.save();
  machine.load(data);
  return {};
}

// Answers the engine's jobs until the group is closed (kShutdown) or `stop` is requested.
inline void run_machine(StateMachine& machine, aspen_machine_t* handle, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const Op<> jobs =
        start([&](Arguments&, aspen_op_t** op) { return aspen_machine_next(handle, nullptr, 0, op); });
    const std::stop_callback cancel(stop, [&] { jobs.cancel(); });
    const Result<> arrived = jobs.result();
    if (!arrived && stop.stop_requested()) return;
    arrived.value();
    aspen_job_t job;
    for (size_t i = 0; aspen_op_job(jobs.handle(), i, &job) == ASPEN_OK; ++i) {
      try {
        const std::string answer = perform(machine, job);
        aspen_job_answer(jobs.handle(), i, answer.data(), answer.size());
      } catch (...) {
        aspen_job_refuse(jobs.handle(), i, exception_text().c_str());
      }
    }
  }
}

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
