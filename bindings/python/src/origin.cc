#include "origin.h"

namespace aspen::python {
namespace {

struct Lifetime {
  Lifetime(uint64_t number, int64_t timeout_ns) : handler(number), handle(aspen_lifetime_new(timeout_ns)) {}
  explicit Lifetime(uint64_t number)
      : handler(number), handle(aspen_lifetime_new_for_reads()), only_thread(PyThread_get_thread_ident()) {}

  bool applies_here() const {
    return handle.usable() && (!only_thread || *only_thread == PyThread_get_thread_ident());
  }

  uint64_t handler;
  Handle<aspen_lifetime_t, aspen_lifetime_free> handle;
  std::optional<uint64_t> only_thread;  // background work may have a copy of the handler's context
};

PyObject* handler_variable = nullptr;
PyObject* task_variable = nullptr;
bool ever_applied = false;  // guarded by the GIL

PyObject* new_variable(const char* name) {
  PyObject* variable = PyContextVar_New(name, nullptr);
  if (variable == nullptr) throw py::error_already_set();
  return variable;
}

// Borrowed from the context; null if it is not set.
PyObject* value_in_context(PyObject* variable) {
  PyObject* value = nullptr;
  PyContextVar_Get(variable, nullptr, &value);
  Py_XDECREF(value);
  return value;
}

}  // namespace

void bind_origin(py::module_& module) {
  module.attr("handler") = py::handle(handler_variable = new_variable("aspen.handler"));
  module.attr("task") = py::handle(task_variable = new_variable("aspen.task"));
  py::class_<Lifetime>(module, "Lifetime")
      .def(py::init<uint64_t, int64_t>())
      .def_static("for_reads", [](uint64_t handler) { return std::make_unique<Lifetime>(handler); })
      .def("end", [](Lifetime& self) {
        if (self.handle.usable()) aspen_lifetime_end(self.handle.get());
      });
}

uint64_t current_task() {
  PyObject* number = value_in_context(task_variable);
  return number == nullptr ? 0 : py::reinterpret_borrow<py::object>(number)().cast<uint64_t>();
}

void apply_origin(uint64_t task) {
  PyObject* handler = value_in_context(handler_variable);
  if (handler == nullptr && task == 0 && !ever_applied) return;
  ever_applied = true;
  if (handler == nullptr) return aspen_set_origin(0, task, nullptr);
  if (PyLong_CheckExact(handler))
    return aspen_set_origin(PyLong_AsUnsignedLongLongMask(handler), task, nullptr);
  const auto& lifetime = py::handle(handler).cast<const Lifetime&>();
  aspen_set_origin(lifetime.handler, task, lifetime.applies_here() ? lifetime.handle.get() : nullptr);
}

}  // namespace aspen::python
