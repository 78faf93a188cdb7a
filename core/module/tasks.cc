#include "core/module/tasks.h"

#include "core/rt/timeout.h"

namespace aspen::module {

void TaskSet::spawn(const char* name, Ordered<> body) {
  if (tasks_.size() == tasks_.capacity()) std::erase_if(tasks_, std::mem_fn(&rt::Join<>::done));
  tasks_.push_back(region_.spawn(name, std::move(body)));
  if (cancelled_) cancel();
}

void TaskSet::cancel() {
  cancelled_ = true;
  for (rt::Join<>& task : std::exchange(tasks_, {})) {
    if (!task.done()) task.cancel({rt::CancelKind::shutdown, why_});
  }
}

rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs at) {
  rt::Timer timer(cx.executor(), [&notify] { notify.notify_all(); });
  if (at != kNever) timer.arm(at);
  co_return co_await notify.wait(cx);
}

rt::Task<Result<>> within(rt::Cx& cx, DurationNs duration, Ordered<> body) {
  return rt::timeout(cx, duration, std::move(body));
}

rt::Task<Result<>> first_of(rt::Cx& cx, Ordered<> one, Ordered<> other) {
  std::optional<Result<>> first;
  rt::Region region(cx);
  for (Ordered<>* body : {&one, &other}) {
    region.spawn("race", Ordered<>([&, body](rt::Cx& task) -> rt::Task<Result<>> {
                   Result<> outcome = co_await (*body)(task);
                   if (!first) first = std::move(outcome);
                   region.cancel({rt::CancelKind::shutdown, "the other task has ended"});
                   co_return Result<>();
                 }));
  }
  co_await region.close();
  co_return first.value_or(fail(Code::OVERLOADED, "the node runs too many tasks"));
}

}  // namespace aspen::module
