// A named store that takes no writes, because too few of its replicas run.
//
// It is reported as an object that lacks copies, in a module::Shortfall of a kind of its own. An older
// release shows that as a warning.
#pragma once

#include <string_view>

namespace aspen::copies {

inline constexpr std::string_view kUnavailableStore = "unavailable store";

}  // namespace aspen::copies
