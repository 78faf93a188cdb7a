// The defaults of the running command, for code that has no node at hand. The layers use this too.
//
// `--defaults` sets ASPEN_DEFAULTS, so that variable decides.
#pragma once

#include <cstdlib>
#include <string>
#include <string_view>

#include "capi/include/aspen.h"

namespace aspen::tools {

// Whether the option of capi/defaults.toml has this value.
inline bool has_default(const char* option, std::string_view value) {
  const char* found = aspen_node_default(nullptr, option);
  return found != nullptr && found == value;
}

// The end of a message about a result that was another in release 0.3. Empty if a release is named.
inline std::string release_hint(const std::string& old_result) {
  const char* release = std::getenv("ASPEN_DEFAULTS");
  if (release != nullptr && *release != '\0') return "";
  return "; release 0.3 " + old_result + ": set ASPEN_DEFAULTS=0.3 for that, or name your release";
}

}  // namespace aspen::tools
