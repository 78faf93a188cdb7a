// A handler's stack trace, which travels at the end of its error's message. So callers of every release can
// print it, and the bindings take it off again.
#pragma once

#include <string>
#include <string_view>

namespace aspen::rpc {

inline constexpr std::string_view kStackHeading = "\n\nRemote stack:\n";

// Both in one error message. A long stack loses its middle, because languages differ in which end they print
// first.
std::string with_stack(std::string_view message, std::string_view stack);

// The message that with_stack() was given.
std::string without_stack(std::string_view text);

}  // namespace aspen::rpc
