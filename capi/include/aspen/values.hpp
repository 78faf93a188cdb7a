// C++ values as aspen.h takes them, and back.
#pragma once

#include <chrono>
#include <forward_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "error.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

using Duration = std::chrono::nanoseconds;
using Strings = std::vector<std::string>;
using Headers = std::map<std::string, std::string>;

// As a timeout: no limit.
inline constexpr Duration kForever = Duration::max();

namespace detail {
template <class T>
inline constexpr bool kExtendsOptions = false;

// A duration of any unit, without the overflow of a conversion, as of std::chrono::seconds::max().
template <class Rep, class Period>
constexpr Duration saturated(std::chrono::duration<Rep, Period> duration) {
  const std::chrono::duration<double, std::nano> exact = duration;
  if (exact >= kForever) return kForever;
  return exact <= Duration::min() ? Duration::min() : std::chrono::ceil<Duration>(duration);
}
}  // namespace detail

// The options of an operation that has no others.
struct Options {
  Duration timeout{};  // 0: the default

  // Every operation of a module takes these too, so a call still compiles when its operation gains options.
  template <typename Wider>
    requires detail::kExtendsOptions<Wider>
  operator Wider() const {  // NOLINT(google-explicit-constructor)
    Wider wider;
    wider.timeout = timeout;
    return wider;
  }
};

namespace detail {

// Keeps the C forms of one call's arguments until the call returns.
class Arguments {
 public:
  // C would cut a text at its first NUL, and so act on another name.
  const char* text(std::string_view value) {
    if (value.find('\0') != value.npos) {
      throw Error(Code::kInvalidArgument, "a name or text contains a NUL character; only bytes may");
    }
    return message(value);
  }
  const char* optional_text(std::string_view value) { return value.empty() ? nullptr : text(value); }
  // Never refused, so that a failure is always reported.
  const char* message(std::string_view value) { return texts_.emplace_front(value).c_str(); }

  // These give an address also for an empty list.
  const char* const* text_list(const Strings& values) {
    auto& list = text_lists_.emplace_front(values.size() + 1);
    for (size_t i = 0; i < values.size(); ++i) list[i] = text(values[i]);
    return list.data();
  }
  const aspen_bytes_t* bytes_list(const Strings& values) {
    auto& list = bytes_lists_.emplace_front(values.size() + 1);
    for (size_t i = 0; i < values.size(); ++i) list[i] = {values[i].data(), values[i].size()};
    return list.data();
  }
  const aspen_header_t* header_list(const Headers& values) {
    auto& list = header_lists_.emplace_front(values.size() + 1);
    size_t i = 0;
    for (const auto& [name, value] : values) list[i++] = {text(name), text(value)};
    return list.data();
  }

 private:
  std::forward_list<std::string> texts_;
  std::forward_list<std::vector<const char*>> text_lists_;
  std::forward_list<std::vector<aspen_bytes_t>> bytes_lists_;
  std::forward_list<std::vector<aspen_header_t>> header_lists_;
};

inline const char* data(std::string_view bytes) {
  return bytes.empty() ? "" : bytes.data();
}

inline std::string to_bytes(const void* data, size_t size) {
  return size == 0 ? std::string() : std::string(static_cast<const char*>(data), size);
}

inline Strings to_text_list(const char* const* texts, size_t count) {
  return Strings(texts, texts + count);
}

inline Headers to_header_list(const aspen_header_t* headers, size_t count) {
  Headers result;
  for (size_t i = 0; i < count; ++i) result.emplace(headers[i].name, headers[i].value);
  return result;
}

// The daemon whose replayed event this thread runs. The engine needs it to resolve calls between daemons that
// recover together.
inline thread_local std::string_view replayer;

// Owns an object of aspen.h. Calls on one that was moved from fail with kInvalidArgument.
template <class C, void (*Free)(C*)>
class Handle {
 public:
  explicit Handle(C* handle) : handle_(handle) {}
  Handle(Handle&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  Handle& operator=(Handle&& other) noexcept {
    if (this != &other) Free(std::exchange(handle_, std::exchange(other.handle_, nullptr)));
    return *this;
  }
  ~Handle() { Free(handle_); }

  // Borrowed, for the functions of aspen.h.
  C* handle() const { return handle_; }

 private:
  C* handle_;
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
