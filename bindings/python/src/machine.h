// State machines of the program's own, of aspen.h, as Python sees them.
#pragma once

#include "objects.h"

namespace aspen::python {

// What a group's jobs come from. It is to outlive the loop that asks for them.
class Machine {
 public:
  Machine();
  aspen_machine_t* handle() const { return handle_.get(); }

 private:
  Handle<aspen_machine_t, aspen_machine_free> handle_;
};

// Adds Machine to the module, the calls with groups to Node, and the jobs and replies to Op.
void bind_machine(py::module_& module, py::class_<Node>& node, py::class_<Op>& op);

}  // namespace aspen::python
