// Passes Python values to a function of aspen.h, so that a method that only forwards them takes one line:
//
//     node.def("lease_attach", operation<Node, uint64_t, py::bytes>(C_FUNCTION(aspen_lease_attach)));
#pragma once

#include <string_view>
#include <tuple>

#include "c_values.h"

// A function and, before it, its name for error messages.
#define C_FUNCTION(function) #function, function

namespace aspen::python {

// The C arguments that one value stands for. They borrow from it; None is NULL.
template <typename T>
auto to_c(const T& value) {
  if constexpr (requires { value.handle(); }) {
    return std::tuple(value.handle());
  } else {
    return std::tuple(value);
  }
}
inline auto to_c(const Txn* txn) {
  return std::tuple(txn == nullptr ? nullptr : txn->handle());
}
inline auto to_c(const std::string& text) {
  return std::tuple(text.c_str());
}
inline auto to_c(std::string_view data) {
  return std::tuple(data.data(), data.size());
}
inline auto to_c(const py::bytes& bytes) {
  const Slice borrowed = slice(bytes);
  return std::tuple(borrowed.data, borrowed.size);
}
template <typename T>
auto to_c(const std::optional<T>& value) {
  return value ? to_c(*value) : decltype(to_c(*value)){};
}

int32_t call_c(auto function, const auto&... values) {
  return std::apply(function, std::tuple_cat(to_c(values)...));
}

// Starts `function(values..., queue, tag, op)`.
Op start_op(const char* name, auto function, Completion to, const auto&... values) {
  aspen_op_t* op = nullptr;
  const int32_t status = call_c(function, values..., queue_of(to), to.tag, &op);
  return made(status, op, name);
}

// The method (self, arguments..., timeout_ns, queue, tag) of a function that takes aspen_call_options_t.
template <typename Self, typename... Arguments>
auto operation(const char* name, auto function) {
  return [=](Self& self, const Arguments&... arguments, int64_t timeout_ns, Queue* queue, uint64_t tag) {
    const aspen_call_options_t options = c_options({.timeout_ns = timeout_ns});
    return start_op(name, function, {queue, tag}, self, arguments..., &options);
  };
}

// The method (self, arguments..., queue, tag) of a function that takes no options.
template <typename Self, typename... Arguments>
auto plain_operation(const char* name, auto function) {
  return [=](Self& self, const Arguments&... arguments, Queue* queue, uint64_t tag) {
    return start_op(name, function, {queue, tag}, self, arguments...);
  };
}

// The method (self, arguments...) of a function that completes at once.
template <typename Self, typename... Arguments>
auto immediate(const char* name, auto function) {
  return
      [=](Self& self, const Arguments&... arguments) { require(call_c(function, self, arguments...), name); };
}

}  // namespace aspen::python
