// Channel names and subscription patterns.
//
// A name is non-empty segments joined by `/`. In a pattern, the segment `*` matches any one segment and a
// final `>` matches one or more. Neither character is allowed anywhere else.
#pragma once

#include "core/base/error.h"

namespace aspen::channel {

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_channel(std::string_view channel);
Result<> check_pattern(std::string_view pattern);

// Requires: both are valid.
bool matches(std::string_view pattern, std::string_view channel);
// Whether some channel matches both patterns.
bool overlap(std::string_view a, std::string_view b);

// Removes the first segment and its separator from `rest`, and returns the segment.
std::string_view take_segment(std::string_view& rest);

}  // namespace aspen::channel
