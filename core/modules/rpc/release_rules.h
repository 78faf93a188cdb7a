// What the node's release decides about calls (capi/defaults.toml).
#pragma once

#include "core/base/defaults.h"

namespace aspen::rpc {

struct ReleaseRules {
  Defaults defaults = {};
  bool has_silence_timeout = false;  // the program has given one

  // Running calls last as long as the connection to a silent peer does.
  bool waits_in_silence = true;
};

}  // namespace aspen::rpc
