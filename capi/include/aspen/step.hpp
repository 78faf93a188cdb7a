// A workflow's step: its policy, its recorded failure, and what it knows about itself.
#pragma once

#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// With a policy, a step is tried again by itself, and its last failure is recorded. A PermanentError ends the
// tries.
struct StepPolicy {
  uint32_t attempts_max{};  // 0: 3
  Duration backoff{};       // before the second try, and then it doubles; 0: 1 s
  Duration timeout{};       // after which a try is cancelled and has failed; 0: none
  // For how long the job waits for a try after a cancel. 0: as the worker's options say; Duration::max(): for
  // ever.
  Duration cancel_grace{};
};

// The last failure of a step that has a policy, in first runs and replays alike. Uncaught, it fails the job
// for good.
struct StepError : std::runtime_error {
  StepError(std::string name, const std::string& message, std::string stack)
      : std::runtime_error(message), step(std::move(name)), trace(std::move(stack)) {}

  // As those of Error.
  std::string_view type() const { return detail::type_in(what()); }
  bool timed_out() const { return Error(Code::kRemoteError, what()).timed_out(); }

  std::string step;
  std::string trace;  // only if a worker in another language ran the step
};

// One try of a step, or a compensation. It is cancelled at its timeout, by Workflow::Handle::cancel, and when
// the attempt ends.
struct CurrentStep : Cancellable {
  std::string key;   // the same in every try: an idempotency key for outside services
  uint32_t attempt;  // counts the tries under the step's policy, from 1
};

namespace detail {

inline thread_local const CurrentStep* running_step = nullptr;

// Returns what `function` throws. Meanwhile current_step() is `step`.
inline std::exception_ptr failure_of(const std::function<void()>& function, const CurrentStep* step) {
  const CurrentStep* outer = std::exchange(running_step, step);
  std::exception_ptr failure;
  try {
    function();
  } catch (...) {
    failure = std::current_exception();
  }
  running_step = outer;
  return failure;
}

}  // namespace detail

// The step or compensation that this thread runs. Throws kInvalidArgument if there is none.
inline const CurrentStep& current_step() {
  if (detail::running_step == nullptr)
    throw Error(Code::kInvalidArgument, "this thread runs no step; call current_step() inside one");
  return *detail::running_step;
}

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
