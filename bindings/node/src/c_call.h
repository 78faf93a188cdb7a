// Passes JavaScript values to a function of aspen.h, so that a function that only forwards them takes one
// line:
//
//     add_call<aspen_lease_attach, convert_write, get_uint64, get_bytes>(exports, "leaseAttach");
//
// A reader is a function like those of arguments.h. If it returns an empty std::optional, the call is a
// TypeError.
#pragma once

#include <tuple>

#include "arguments.h"

// Text that may be undefined, which C gets as NULL.
struct TextOrNull {
  std::optional<std::string> text;
};
inline TextOrNull get_text_or_null(const Napi::Value& value) {
  return {get_text(value)};
}
inline Bytes get_bytes_or_null(const Napi::Value& value) {
  return get_bytes(value).value_or(Bytes{});
}

// The C arguments that one value stands for. They borrow from it.
template <typename T>
std::tuple<T> to_c(const T& value) {
  return {value};
}
inline auto to_c(const Bytes& bytes) {
  return std::tuple(bytes.data, bytes.size);
}
inline auto to_c(const std::string& text) {
  return std::tuple(text.c_str());
}
inline auto to_c(const TextOrNull& value) {
  return std::tuple(value.text ? value.text->c_str() : nullptr);
}
template <typename T>
auto to_c(const std::optional<T>& required) {
  return to_c(*required);
}

// The arguments of a call from one index on, each converted by its reader.
template <auto... Readers>
class Arguments {
 public:
  Arguments(Info info, [[maybe_unused]] size_t index) : values_{Readers(info[index++])...} {}

  bool valid() const {
    return std::apply([](const auto&... each) { return (given(each) && ...); }, values_);
  }
  // The size of the bytes and texts among them. Requires: valid().
  size_t bytes() const {
    return std::apply([](const auto&... each) { return (size_of(each) + ... + size_t{0}); }, values_);
  }
  // Calls `function(target, these arguments, last...)`. Requires: valid().
  template <typename Function, typename Target, typename... Last>
  int32_t pass(Function function, Target* target, Last... last) const {
    const auto flatten = [&](const auto&... each) {
      return std::tuple_cat(to_c(target), to_c(each)..., to_c(last)...);
    };
    return std::apply(function, std::apply(flatten, values_));
  }

 private:
  template <typename T>
  static bool given(const T& /*value*/) {
    return true;
  }
  template <typename T>
  static bool given(const std::optional<T>& value) {
    return value.has_value();
  }
  static size_t size_of(uint64_t /*number*/) { return 0; }
  static size_t size_of(const std::optional<Bytes>& bytes) { return bytes->size; }
  static size_t size_of(const std::optional<std::string>& text) { return text->size(); }

  std::tuple<decltype(Readers(Napi::Value()))...> values_;
};

// Throws the TypeError of a function that was added with its label as data.
inline Napi::Value bad_arguments(Info info) {
  return type_error(info.Env(), (std::string(static_cast<const char*>(info.Data())) + ": arguments").c_str());
}

// Adds name(node, tag, timeoutNs, consistency, arguments...), which starts `Function(node, arguments...,
// options)`.
template <auto Function, Convert Result, auto... Readers>
void add_call(Napi::Object exports, const char* name) {
  const auto start = [](Info info) {
    const auto call = Call::from(info);
    const Arguments<Readers...> arguments(info, 4);
    if (!call || !arguments.valid()) return bad_arguments(info);
    return call->promise(info.Env(), Result, [&](aspen_node_t* node, auto... completion) {
      return arguments.pass(Function, node, &call->options, completion...);
    });
  };
  add_function(exports, name, start, name);
}
