// The help texts of metrics, by sample name. Listing NAME_total also makes a module's key NAME a counter.
#pragma once

#include <string>

namespace aspen::monitor {

bool is_described(std::string_view name);
// An unlisted metric is described by the words of its name.
std::string describe(std::string_view name);

}  // namespace aspen::monitor
