// The messages that a subscription has fetched. Each becomes an aspen.Message only when it is taken. So a
// reader reuses the memory of the previous one, and a large batch does not start a garbage collection.
//
// Thread safety: with the GIL, concurrent takers get different messages.
#pragma once

#include "objects.h"

namespace aspen::python {

// Adds MessageReader, which makes such batches. Requires: Op is bound.
void bind_message_batch(py::module_& module);

}  // namespace aspen::python
