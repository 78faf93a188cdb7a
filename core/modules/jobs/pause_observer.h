// Lets a simulation learn that a workflow has paused. Nothing else would end a test that waits for its
// result.
#pragma once

#include <functional>
#include <string>

namespace aspen::jobs {

// Called for the runs that have `on_error` set to pause. Set it only while the process has no node.
inline std::function<void(const std::string& message)> pause_observer;

}  // namespace aspen::jobs
