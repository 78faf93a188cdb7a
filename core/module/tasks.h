// Helpers for a module's background tasks.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/rt/notify.h"

namespace aspen::module {

// Tasks of the node's background region that are cancelled together.
class TaskSet {
 public:
  // `why` is a literal, the reason of the cancel.
  TaskSet(rt::Region& region, const char* why) : region_(region), why_(why) {}

  // After cancel(), the task starts cancelled.
  void spawn(const char* name, Ordered<> body);
  void cancel();
  bool cancelled() const { return cancelled_; }

 private:
  rt::Region& region_;
  const char* why_;
  std::vector<rt::Join<>> tasks_;
  bool cancelled_ = false;
};

// Waits for a notification, at the latest until `at`. Wakes the other waiters of `notify` too.
rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs at);

// rt::timeout, instantiated once.
rt::Task<Result<>> within(rt::Cx& cx, DurationNs duration, Ordered<> body);

// Runs both until one ends, cancels the other, and returns the first one's outcome. Unlike in rt::race, one
// that was cancelled counts too, and the other has only the cleanup budget of a shutdown.
rt::Task<Result<>> first_of(rt::Cx& cx, Ordered<> one, Ordered<> other);

}  // namespace aspen::module
