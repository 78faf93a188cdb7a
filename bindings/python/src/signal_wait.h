// Lets the main thread sleep until a descriptor is readable or a signal arrives, with no periodic wake-up.
//
// Any thread may receive a signal, but only the main thread runs Python's handlers. Python announces each
// signal on its wake-up descriptor, so a wait borrows that setting and passes the announcements on.
#pragma once

#include <pybind11/pybind11.h>

#include <cstdint>

namespace aspen::python {

// How long Ctrl-C can go unnoticed in a wait that does not watch for signals.
inline constexpr int64_t kSignalSliceNs = 50'000'000;

// False if `timeout_ns` (negative: no limit) passed first. Runs signal handlers, and raises what they raise.
// Requires: the main thread, with the GIL.
bool wait_readable(int fd, int64_t timeout_ns);

void bind_signal_wait(pybind11::module_& module);

}  // namespace aspen::python
