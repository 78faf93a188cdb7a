// What the module's background tasks share.
#pragma once

#include "core/module/tasks.h"
#include "core/modules/daemon/limits.h"
#include "core/rt/backoff.h"

namespace aspen::daemon {

using module::first_of;
using module::wait_until;
using module::within;

struct TaskSet : module::TaskSet {
  explicit TaskSet(rt::Region& region) : module::TaskSet(region, "the daemon's host is shutting it down") {}
};

inline constexpr rt::Backoff kRetries = rt::Backoff::eager(kRetryDelayMin, kRetryDelayMax);

}  // namespace aspen::daemon
