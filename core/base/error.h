// Errors and results. Functions that can fail return Result<T>; nothing in the engine throws for
// control flow. An error says what failed, which limit or rule it met, and what to do about it:
//
//   return fail(Code::LIMIT_EXCEEDED, "key is {} bytes; at most {}", key.size(), limits::kKeyBytesMax);
//
// A failed mutation also says whether it may have been applied (law 7 of docs/internals/architecture.md).
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace aspen {

// The general codes of capi/errors.def. Those of modules are in codes.h.
enum class Code : int32_t {
  OK = 0,
  INVALID_ARGUMENT = 1,
  LIMIT_EXCEEDED = 2,
  NOT_FOUND = 3,
  ALREADY_EXISTS = 4,
  PERMISSION_DENIED = 5,
  NOT_A_MEMBER = 6,
  GRANT_EXPIRED = 7,
  TICKET_INVALID = 8,
  WRONG_PEER = 9,
  PROTOCOL = 10,
  UNSUPPORTED = 11,
  CANCELLED = 12,
  DEADLINE_EXCEEDED = 13,
  SHUTDOWN = 14,
  UNAVAILABLE = 15,
  NOT_LEADER = 16,
  CONNECTION_LOST = 17,
  OVERLOADED = 18,
  SESSION_EXPIRED = 19,
  IN_USE = 20,
  WRONG_NODE = 21,
  CORRUPT = 22,
  IO = 23,
  INTERNAL = 24,
  COMPACTED = 25,
  QUOTA_EXCEEDED = 26,
};

enum class Applied : uint8_t { NO = 0, MAYBE = 1 };

enum class Reason : uint8_t;  // reason.h
struct ReplyMetadata;         // core/module/status.h

// One row of capi/errors.def.
struct ErrorInfo {
  Code code;
  const char* name;
  Applied applied;
  bool retryable;
  const char* text;
};

// The row of `number`, or null when the table has none. OK has none.
const ErrorInfo* error_info(int32_t number);

struct Error {
  Code code = Code::INTERNAL;
  Applied applied = Applied::MAYBE;
  std::string message;
  uint64_t revision = 0;                          // of COMPACTED: the oldest that is kept
  std::shared_ptr<const ReplyMetadata> metadata;  // of a call that its handler failed; not encoded

  Error(Code code, std::string message);
  Error(Code code, Applied applied, std::string message);
  // Out of line: nearly every statement that handles a Result would otherwise compile its own copy.
  Error(const Error& other);
  Error(Error&& other) noexcept;
  Error& operator=(const Error& other);
  Error& operator=(Error&& other) noexcept;
  ~Error();

  bool retryable() const;
  Reason reason() const;
  const char* name() const;
  // "NAME: message", for people.
  std::string to_string() const;
};

// What the engine would do again after an error.
enum class Repeat : uint8_t {
  request,    // the same bytes, to any member. Any answer but "not here" or "not now" is the caller's.
  operation,  // from its start, also on another node than the one that has stopped
  record,     // a write of finished work that counts once. It also waits for a quota, and settles a doubt.
};
// Whether that may succeed. The caller checks for its own cancellation and deadline.
bool is_transient(const Error& error, Repeat what = Repeat::operation);

template <typename T = void>
using Result = std::expected<T, Error>;

[[gnu::cold]] std::unexpected<Error> vfail(Code code, fmt::string_view format, fmt::format_args args);

template <typename... Args>
std::unexpected<Error> fail(Code code, fmt::format_string<Args...> format, Args&&... args) {
  return vfail(code, format, fmt::make_format_args(args...));
}

// Takes the error out of a failed result, to return it as another Result type.
template <typename T>
std::unexpected<Error> forward_error(Result<T>&& result) {
  return std::unexpected(std::move(result).error());
}

}  // namespace aspen

#define ASPEN_CONCAT_INNER(a, b) a##b
#define ASPEN_CONCAT(a, b) ASPEN_CONCAT_INNER(a, b)

// ASPEN_TRY(auto x, expression): x is the value of a Result, or the error returns from this function.
#define ASPEN_TRY(declaration, ...) \
  ASPEN_TRY_INNER(ASPEN_CONCAT(aspen_try_, __LINE__), return, declaration, __VA_ARGS__)
// The same inside a coroutine.
#define ASPEN_CO_TRY(declaration, ...) \
  ASPEN_TRY_INNER(ASPEN_CONCAT(aspen_try_, __LINE__), co_return, declaration, __VA_ARGS__)
#define ASPEN_TRY_INNER(result, return_keyword, declaration, ...)        \
  auto result = (__VA_ARGS__);                                           \
  if (!result) return_keyword ::aspen::forward_error(std::move(result)); \
  declaration = *std::move(result)

// ASPEN_CHECK(expression): for a Result whose value is not wanted.
#define ASPEN_CHECK(...) ASPEN_CHECK_INNER(ASPEN_CONCAT(aspen_check_, __LINE__), return, __VA_ARGS__)
#define ASPEN_CO_CHECK(...) ASPEN_CHECK_INNER(ASPEN_CONCAT(aspen_check_, __LINE__), co_return, __VA_ARGS__)
#define ASPEN_CHECK_INNER(result, return_keyword, ...) \
  if (auto result = (__VA_ARGS__); !result) return_keyword ::aspen::forward_error(std::move(result))
