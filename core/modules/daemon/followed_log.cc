#include "core/modules/daemon/followed_log.h"

#include <fmt/format.h>

#include <charconv>

namespace aspen::daemon {

std::optional<FollowedLog> FollowedLog::parse(const std::string& pattern) {
  constexpr std::string_view kPrefix = "log ";
  const size_t name_end = pattern.find(' ', kPrefix.size());
  if (!pattern.starts_with(kPrefix) || name_end == std::string::npos) return {};
  FollowedLog log{pattern.substr(kPrefix.size(), name_end - kPrefix.size())};
  const char* end = pattern.data() + pattern.size();
  std::from_chars(pattern.data() + name_end + 1, end, log.id);
  std::from_chars(pattern.data() + pattern.rfind(' ') + 1, end, log.start);
  return log.pattern() == pattern ? std::optional(log) : std::nullopt;
}

std::string FollowedLog::pattern() const {
  return fmt::format("log {} {} {}", name, id, start);
}

std::string subscription_name(const std::string& pattern) {
  const std::optional<FollowedLog> log = FollowedLog::parse(pattern);
  return log ? "log " + log->name : pattern;
}

}  // namespace aspen::daemon
