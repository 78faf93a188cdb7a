// An event log that a daemon follows. It is stored among the daemon's subscriptions, and so has an author
// like them. Its pattern is "log NAME ID START"; a channel's pattern has no spaces.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace aspen::daemon {

inline constexpr size_t kFollowedNameBytesMax = 200;
inline constexpr const char* kOffsetHeader = "log-offset";

struct FollowedLog {
  std::string name;
  uint64_t id = 0;  // 0: the first log of that name that has a record
  uint64_t start = 0;

  static std::optional<FollowedLog> parse(const std::string& pattern);
  std::string pattern() const;
};

// "log NAME" for a log, and otherwise the pattern.
std::string subscription_name(const std::string& pattern);

}  // namespace aspen::daemon
