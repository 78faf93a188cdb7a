// Conversions for the generated shim (api_gen.cc). Inputs are borrowed from their Python objects for the
// call; records become tuples.
#pragma once

#include <pybind11/stl.h>

#include <cstring>
#include <span>
#include <string_view>
#include <vector>

#include "c_values.h"

namespace aspen::python {

// Adds the generated functions, handle classes and constants. Requires: Node, Op and Queue are bound.
void bind_api(py::module_& module);

[[noreturn]] inline void throw_wrong_argument(py::handle value, size_t index) {
  throw py::type_error("argument " + std::to_string(index + 1) +
                       " has a wrong type or is out of range; it is of type " +
                       Py_TYPE(value.ptr())->tp_name);
}

// Raises ValueError for text that C would read only in part.
inline const char* c_text(const char* name, const py::str& text) {
  Py_ssize_t size = 0;
  const char* data = PyUnicode_AsUTF8AndSize(text.ptr(), &size);
  if (data == nullptr) throw py::error_already_set();
  if (std::strlen(data) != static_cast<size_t>(size)) {
    throw py::value_error(std::string(name) + " must not contain a NUL character");
  }
  return data;
}

inline std::vector<const char*> c_text_list(const char* name, const std::vector<py::str>& texts) {
  std::vector<const char*> list;
  list.reserve(texts.size());
  for (const py::str& text : texts) list.push_back(c_text(name, text));
  return list;
}

inline std::vector<aspen_bytes_t> c_bytes_list(const std::vector<py::bytes>& items) {
  std::vector<aspen_bytes_t> list;
  list.reserve(items.size());
  for (const py::bytes& item : items) {
    const Slice bytes = slice(item);
    list.push_back({bytes.data, bytes.size});
  }
  return list;
}

inline std::vector<aspen_header_t> c_header_list(const char* name, const py::dict& headers) {
  std::vector<aspen_header_t> list;
  for (const auto& [key, value] : headers) {
    list.push_back({c_text(name, py::reinterpret_borrow<py::str>(key)),
                    c_text(name, py::reinterpret_borrow<py::str>(value))});
  }
  return list;
}

// The message of a failure. NULs and lone surrogates are escaped, because refusing it would lose the failure.
class ErrorText {
 public:
  explicit ErrorText(const py::str& text)
      : utf8_(text.attr("replace")(py::str("\0", 1), "\\0").attr("encode")("utf-8", "backslashreplace")) {}
  operator const char*() const { return slice(utf8_).data; }

 private:
  py::bytes utf8_;
};

template <std::integral Number>
Number to_python(Number number) {
  return number;
}

inline py::object to_python(const char* text) {
  PyObject* decoded = PyUnicode_DecodeUTF8(text, static_cast<Py_ssize_t>(std::strlen(text)), "replace");
  if (decoded == nullptr) throw py::error_already_set();
  return py::reinterpret_steal<py::object>(decoded);
}

inline py::bytes to_python(const void* data, size_t size) {
  return {static_cast<const char*>(data), size};
}

inline py::list to_python(const char* const* texts, size_t count) {
  py::list list(count);
  for (size_t i = 0; i < count; ++i) list[i] = to_python(texts[i]);
  return list;
}

inline bool to_python(uint8_t flag) {
  return flag != 0;
}

inline py::dict to_python(const aspen_header_t* headers, size_t count) {
  py::dict dict;
  for (size_t i = 0; i < count; ++i) dict[to_python(headers[i].name)] = to_python(headers[i].value);
  return dict;
}

template <typename T>
T* require_result(T* result) {
  if (result == nullptr) throw std::runtime_error("the operation has no result of this kind");
  return result;
}

template <auto Read, auto ToTuple>
py::tuple read_record(const Op& op) {
  return ToTuple(*require_result(Read(op.get())));
}

template <auto Read, auto ToTuple>
py::list read_records(const Op& op) {
  size_t count = 0;
  const auto* records = Read(op.get(), &count);
  py::list list(count);
  for (size_t i = 0; i < count; ++i) list[i] = ToTuple(*records[i]);
  return list;
}

// The result of `body` for a function that Python calls directly: a new reference, or null with an error set.
template <typename Body>
PyObject* raising(Body body) {
  try {
    return body().release().ptr();
  } catch (py::error_already_set& error) {
    error.restore();
  } catch (const py::builtin_exception& error) {
    error.set_error();
  } catch (const std::bad_alloc&) {
    PyErr_NoMemory();
  } catch (const std::exception& error) {
    PyErr_SetString(PyExc_RuntimeError, error.what());
  }
  return nullptr;
}

// One argument of a call, converted as pybind11 converts it for a parameter of type T.
template <typename T>
class Argument {
 public:
  Argument(const py::args& all, size_t index) {
    const py::handle value = PyTuple_GET_ITEM(all.ptr(), static_cast<Py_ssize_t>(index));
    if (!caster_.load(value, true)) throw_wrong_argument(value, index);
  }
  T get() && { return py::detail::cast_op<T>(std::move(caster_)); }

 private:
  py::detail::make_caster<T> caster_;
};

template <typename Result, typename... Parameters, size_t... Index>
py::object call_with(Result (*function)(Parameters...), const py::args& all, std::index_sequence<Index...>) {
  if (all.size() != sizeof...(Index)) throw py::type_error("wrong number of arguments");
  return py::cast(function(Argument<Parameters>(all, Index).get()...));
}

template <typename Result, typename... Parameters>
constexpr auto indexes_of(Result (*)(Parameters...)) {
  return std::index_sequence_for<Parameters...>();
}

// Gives every function one signature. pybind11 takes a tenth of a second to compile each different one.
template <auto Function>
py::object unpacked(const py::args& all) {
  return call_with(Function, all, indexes_of(Function));
}

template <typename Owner, auto Take, auto Close>
void bind_handle(py::module_& module, const char* name, const char* take_name) {
  py::class_<Owner>(module, name).def("close", [](Owner& handle) {
    if (handle.usable()) Close(handle.get());
  });
  module.def(take_name, [](Op& op) { return Owner(require_result(Take(op.get()))); });
}

}  // namespace aspen::python
