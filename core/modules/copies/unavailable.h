// Findings that are reported as objects that lack copies, in a module::Shortfall of a kind of their own. An
// older release shows them as warnings.
#pragma once

#include <string>

namespace aspen::copies {

// Before "store" or "log": it takes no writes, because too few of its replicas run.
inline constexpr std::string_view kUnavailable = "unavailable ";
// A group by name that is only reported: no member holds it, or it has no quorum.
inline constexpr std::string_view kClientGroup = "clients' group";

inline std::string plain_kind(const std::string& kind) {
  return kind.starts_with(kUnavailable) ? kind.substr(kUnavailable.size()) : kind;
}

}  // namespace aspen::copies
