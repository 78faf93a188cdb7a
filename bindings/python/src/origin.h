// Passes the context variables of aspen/_base/_origin.py to aspen_set_origin.
//
// The engine's origin belongs to the thread, which many tasks share. So every operation sets it again.
#pragma once

#include "objects.h"

namespace aspen::python {

// Adds Lifetime and the variables `handler` and `task`.
void bind_origin(py::module_& module);

// The number of the running asyncio task or greenlet, or 0. It may run Python code.
uint64_t current_task();

// Call it just before an operation starts.
void apply_origin(uint64_t task);

}  // namespace aspen::python
