// The command's own JSON checks. text.cpp defines them, because only it may include the command's headers.
#pragma once

#include <string>
#include <string_view>

namespace layers::detail {

// Empty if `text` is acceptable JSON.
std::string json_problem(std::string_view text);
std::string json_line(std::string_view json);

}  // namespace layers::detail
