// Failures, as exceptions or as values.
#pragma once

#include <aspen.h>

#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "codes_gen.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Whether a failed mutation may have taken effect.
enum class Applied : int32_t { kNo = ASPEN_APPLIED_NO, kMaybe = ASPEN_APPLIED_MAYBE };

namespace detail {

inline std::string_view type_in(const char* message) {
  size_t size = 0;
  const char* name = aspen_error_type(message, &size);
  return {name, size};
}

}  // namespace detail

class Error : public std::runtime_error {
 public:
  Error(Code kind, const std::string& message) : std::runtime_error(message), code(kind) {}
  // Requires: `op` has failed.
  explicit Error(const aspen_op_t* op)
      : std::runtime_error(aspen_op_message(op)),
        code(static_cast<Code>(aspen_op_status(op))),
        applied(static_cast<Applied>(aspen_op_applied(op))),
        retryable(aspen_op_retryable(op) != 0),
        status(aspen_op_application_status(op)),
        oldest_revision(code == Code::kCompacted ? aspen_op_revision(op) : 0),
        remote_message(aspen_op_remote_message(op)) {
    aspen_header_t one;
    while (aspen_op_reply_header(op, headers.size(), &one) != 0) headers.emplace(one.name, one.value);
    while (aspen_op_reply_trailer(op, trailers.size(), &one) != 0) trailers.emplace(one.name, one.value);
  }

  // The code's name, such as "NOT_FOUND".
  const char* name() const { return aspen_error_name(static_cast<int32_t>(code)); }
  // The cause, such as "disk_full"; empty if it has none.
  std::string_view reason() const { return aspen_error_reason(static_cast<int32_t>(code), what()); }
  // Of kRemoteError: the name of the handler's exception, if its language has one; and whether it timed out.
  std::string_view type() const { return code == Code::kRemoteError ? detail::type_in(what()) : ""; }
  bool timed_out() const { return reason() == "timed_out"; }

  Code code;
  Applied applied = Applied::kNo;
  bool retryable = false;
  uint32_t status = 0;           // of kRemoteError: what the handler gave its StatusError
  uint64_t oldest_revision = 0;  // of kCompacted: the first that can be read or watched
  // Of a call that its handler failed or declined: the handler's own text, and the reply's metadata.
  std::string remote_message;
  std::map<std::string, std::string> headers;
  std::map<std::string, std::string> trailers;
};

// A value or an Error, like std::expected. Every way to reach the value throws the error if there is one.
template <class T = void>
class Result;

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}

  explicit operator bool() const { return !error_; }
  // Requires: it holds an error.
  const Error& error() const { return error_.value(); }
  void value() const {
    if (error_) throw *error_;
  }

 private:
  std::optional<Error> error_;
};

template <class T>
class [[nodiscard]] Result : private Result<void> {
 public:
  Result(T value) : value_(std::move(value)) {}
  Result(Error error) : Result<void>(std::move(error)) {}

  using Result<void>::operator bool;
  using Result<void>::error;
  T& value() & { return Result<void>::value(), *value_; }
  const T& value() const& { return Result<void>::value(), *value_; }
  T value() && { return std::move(value()); }
  T& operator*() { return value(); }
  const T& operator*() const { return value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  std::optional<T> value_;
};

namespace detail {

// For the functions of aspen.h that complete at once.
inline void check(int32_t status, const char* message = "") {
  if (status != ASPEN_OK)
    throw Error(static_cast<Code>(status), *message ? message : aspen_error_text(status));
}

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
