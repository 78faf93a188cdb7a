#include "channel.h"

#include <array>

#include "api.h"
#include "message_batch.h"
#include "origin.h"

namespace aspen::python {
namespace {

// The functions that return an optional decline all but the usual values. Python then converts them or
// raises, so that each error has one source.

// Borrowed, and followed by a NUL.
std::optional<std::string_view> plain_text(PyObject* text) {
  if (!PyUnicode_CheckExact(text) || !PyUnicode_IS_COMPACT_ASCII(text)) return std::nullopt;
  return std::string_view(static_cast<const char*>(PyUnicode_DATA(text)),
                          static_cast<size_t>(PyUnicode_GET_LENGTH(text)));
}

std::optional<int64_t> plain_timeout_ns(PyObject* timeout) {
  if (timeout == Py_None) return 0;
  double seconds = 0;
  if (PyFloat_CheckExact(timeout)) {
    seconds = PyFloat_AS_DOUBLE(timeout);
  } else if (int overflow = 0; PyLong_CheckExact(timeout)) {
    seconds = static_cast<double>(PyLong_AsLongAndOverflow(timeout, &overflow));  // then -1
  }
  if (seconds >= 1e-6 && seconds <= 1e9) return static_cast<int64_t>(seconds * 1e9);
  return std::nullopt;
}

// A plain cast would look the class up by its name each time.
Node& node_of(py::handle node) {
  static const py::detail::type_info* const type = py::detail::get_type_info(typeid(Node));
  py::detail::type_caster_generic caster(type);
  if (!caster.load(node, false)) throw_wrong_argument(node, 0);
  return *static_cast<Node*>(caster.value);
}

py::object try_publish(py::handle node, PyObject* channel, PyObject* data, PyObject* timeout) {
  const auto name = plain_text(channel);
  const auto message = PyBytes_CheckExact(data)
                           ? std::string_view(PyBytes_AS_STRING(data), static_cast<size_t>(Py_SIZE(data)))
                           : plain_text(data);
  const auto timeout_ns = plain_timeout_ns(timeout);
  if (node.is_none() || !name || std::strlen(name->data()) != name->size() || !message || !timeout_ns)
    return py::bool_(false);
  aspen_publish_options_t options;
  aspen_publish_options_init(&options, sizeof options);
  options.timeout_ns = *timeout_ns;
  apply_origin(0);
  aspen_op_t* started = nullptr;
  const int32_t status = aspen_channel_publish(node_of(node).handle(), name->data(), message->data(),
                                               message->size(), &options, nullptr, 0, &started);
  Op op = made(status, started, "aspen_channel_publish");
  if (aspen_op_status(started) == ASPEN_OK) return py::bool_(true);
  return py::cast(std::move(op));
}

PyObject* call_try_publish(PyObject* /*module*/, PyObject* const* arguments, Py_ssize_t count) {
  return raising([&] {
    if (count != 4) throw std::runtime_error("try_publish takes 4 arguments");
    return try_publish(arguments[0], arguments[1], arguments[2], arguments[3]);
  });
}

}  // namespace

void bind_channel(py::module_& module) {
  static std::array<PyMethodDef, 2> functions = {
      {{"try_publish", reinterpret_cast<PyCFunction>(reinterpret_cast<void*>(call_try_publish)),
        METH_FASTCALL, nullptr}}};
  if (PyModule_AddFunctions(module.ptr(), functions.data()) != 0) throw py::error_already_set();
  bind_message_batch(module);
}

}  // namespace aspen::python
