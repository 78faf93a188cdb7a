// Helpers for the module's background tasks.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/daemon/limits.h"
#include "core/rt/backoff.h"
#include "core/rt/notify.h"

namespace aspen::daemon {

// Tasks of the node's background region that are cancelled together.
class TaskSet {
 public:
  explicit TaskSet(rt::Region& region) : region_(region) {}

  // After cancel(), the task starts cancelled.
  void spawn(const char* name, module::Ordered<> body);
  void cancel();
  bool cancelled() const { return cancelled_; }

 private:
  rt::Region& region_;
  std::vector<rt::Join<>> tasks_;
  bool cancelled_ = false;
};

// Waits for a notification, at the latest until `at`. Wakes the other waiters of `notify` too.
rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs at);

// rt::timeout, instantiated once.
rt::Task<Result<>> within(rt::Cx& cx, DurationNs duration, module::Ordered<> body);

// Runs both until one ends, cancels the other, and returns the first one's outcome.
rt::Task<Result<>> first_of(rt::Cx& cx, module::Ordered<> one, module::Ordered<> other);

inline constexpr rt::Backoff kRetries = rt::Backoff::eager(kRetryDelayMin, kRetryDelayMax);

}  // namespace aspen::daemon
