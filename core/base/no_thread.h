// The error for a thread that cannot start.
#pragma once

#include <system_error>

#include "core/base/error.h"

namespace aspen {

inline std::unexpected<Error> no_thread(const std::system_error& error) {
  return fail(Code::OVERLOADED,
              "no thread can be started: {}; raise the limit of threads (ulimit -u, pids.max or TasksMax)",
              error.what());
}

}  // namespace aspen
