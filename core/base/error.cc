#include "core/base/error.h"

namespace aspen {
namespace {

constexpr ErrorInfo kErrors[] = {
#define ASPEN_ERROR(name, number, applied, retryable, text) \
  {Code{number}, #name, Applied::applied, retryable != 0, text},
#include "capi/errors.def"
#undef ASPEN_ERROR
};

// A code that the enum names has the table's number.
template <typename C>
constexpr bool matches_table() {
  bool same = true;
#define ASPEN_ERROR(name, number, applied, retryable, text) \
  if constexpr (requires { C::name; }) same = same && C::name == C{number};
#include "capi/errors.def"
#undef ASPEN_ERROR
  return same;
}
static_assert(matches_table<Code>());

}  // namespace

const ErrorInfo* error_info(int32_t number) {
  for (const ErrorInfo& info : kErrors) {
    if (static_cast<int32_t>(info.code) == number) return &info;
  }
  return nullptr;
}

Error::Error(Code code, std::string message) : code(code), message(std::move(message)) {
  const ErrorInfo* info = error_info(static_cast<int32_t>(code));
  applied = info != nullptr ? info->applied : Applied::MAYBE;
}

Error::Error(Code code, Applied applied, std::string message)
    : code(code), applied(applied), message(std::move(message)) {}
Error::Error(const Error& other) = default;
Error::Error(Error&& other) noexcept = default;
Error& Error::operator=(const Error& other) = default;
Error& Error::operator=(Error&& other) noexcept = default;
Error::~Error() = default;

std::unexpected<Error> vfail(Code code, fmt::string_view format, fmt::format_args args) {
  return std::unexpected(Error(code, fmt::vformat(format, args)));
}

bool Error::retryable() const {
  const ErrorInfo* info = error_info(static_cast<int32_t>(code));
  return info != nullptr && info->retryable;
}

bool is_transient(const Error& error, Repeat what) {
  const Code code = error.code;
  if (what == Repeat::request) {
    return code == Code::NOT_LEADER || code == Code::CONNECTION_LOST || code == Code::UNAVAILABLE ||
           code == Code::OVERLOADED || code == Code::SHUTDOWN;
  }
  if (error.retryable()) return true;
  if (what == Repeat::record) return code == Code::QUOTA_EXCEEDED || error.applied == Applied::MAYBE;
  return code == Code::SHUTDOWN || code == Code::CANCELLED;
}

const char* Error::name() const {
  const ErrorInfo* info = error_info(static_cast<int32_t>(code));
  return info != nullptr ? info->name : "UNKNOWN";
}

std::string Error::to_string() const {
  return fmt::format("{}: {}", name(), message);
}

}  // namespace aspen
