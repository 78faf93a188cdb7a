#include "core/rt/idle_time.h"

#include "core/rt/event.h"

namespace aspen::rt {

IdleWait stay_busy(Executor& executor, DurationNs time) {
  const auto left = [&executor, time, began = executor.now()](DurationNs) {
    return executor.env().now() - began < time ? 0 : kNever;
  };
  return idle_wait(executor, "", left, [](DurationNs) {});
}

ProgramTimer::ProgramTimer(Executor& executor, std::function<void()> fire, Kind kind)
    : timer_(executor, std::move(fire)),
      wait_(idle_wait(
          executor, "timer",
          [this, &executor, kind](DurationNs) {
            return timer_.armed() && kind == Kind::exact ? at_ - executor.env().now() : kNever;
          },
          [this](DurationNs time) {
            if (timer_.armed()) arm(at_ - time);
          })) {}

Task<Result<>> program_sleep(Cx& cx, DurationNs time, ProgramTimer::Kind kind) {
  if (IdleTime::current == nullptr) co_return co_await cx.sleep(time);
  Event due;
  ProgramTimer timer(cx.executor(), [&due] { due.set(); }, kind);
  timer.arm(cx.after(time));
  co_return co_await due.wait(cx);
}

}  // namespace aspen::rt
