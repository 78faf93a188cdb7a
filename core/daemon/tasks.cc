#include "core/daemon/tasks.h"

#include "core/rt/timeout.h"

namespace aspen::daemon {

void TaskSet::spawn(const char* name, module::Ordered<> body) {
  if (tasks_.size() == tasks_.capacity()) std::erase_if(tasks_, std::mem_fn(&rt::Join<>::done));
  tasks_.push_back(region_.spawn(name, std::move(body)));
  if (cancelled_) cancel();
}

void TaskSet::cancel() {
  cancelled_ = true;
  for (rt::Join<>& task : std::exchange(tasks_, {})) {
    if (!task.done()) task.cancel({rt::CancelKind::shutdown, "the daemon's host is shutting it down"});
  }
}

rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs at) {
  rt::Timer timer(cx.executor(), [&notify] { notify.notify_all(); });
  if (at != kNever) timer.arm(at);
  co_return co_await notify.wait(cx);
}

rt::Task<Result<>> within(rt::Cx& cx, DurationNs duration, module::Ordered<> body) {
  return rt::timeout(cx, duration, std::move(body));
}

}  // namespace aspen::daemon
