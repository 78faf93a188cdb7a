// The default timeout of an operation whose length depends on the data, such as a large delete.
//
// Such an operation has no limit as a whole. Each of its steps has the usual default, so it still ends soon
// when the cluster does not answer. An explicit timeout is an ordinary deadline, and steps get no other.
#pragma once

#include "core/rt/timeout.h"

namespace aspen::module {

// As an operation's timeout, and then as the deadline of its task. It is never reached.
inline constexpr DurationNs kWhileProgressing = (kNever / 2) - 1;
inline constexpr DurationNs kStepTimeout = 10 * kSecond;

inline bool runs_while_progressing(const rt::Cx& cx) {
  return cx.deadline() == kWhileProgressing;
}

template <typename F>
auto run_step(rt::Cx& cx, F step, DurationNs timeout = kStepTimeout) -> std::invoke_result_t<F, rt::Cx&> {
  if (runs_while_progressing(cx)) co_return co_await rt::timeout(cx, timeout, std::move(step));
  co_return co_await step(cx);
}

}  // namespace aspen::module
