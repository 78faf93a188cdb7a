// The parsers of the command line's counts, sizes and durations (docs/operating/command-line.md). All fail
// with kUsage.
#pragma once

#include <string_view>

#include "tools/support/failure.h"

namespace aspen::tools {

// 1000, 1,000, 1_000, 1e3, 1k or 0x3e8.
Result<uint64_t> parse_count(std::string_view text);
// A count of bytes, or a number with a unit: 10MB, 1.5GiB.
Result<uint64_t> parse_size(std::string_view text);
// Nanoseconds, up to 100 years: 500ms, 1m30s, 7d, or a number of seconds.
Result<int64_t> parse_duration(std::string_view text, bool allow_zero = false);
// Nanoseconds since 1970, from an age such as 15m, a date, or a time with its zone.
Result<int64_t> parse_time(const char* option, const std::string& text);

}  // namespace aspen::tools
