// What a sandbox sees of the host: its programs, and the settings without which they do not start.
//
// Distributions keep parts of a toolchain in /etc and /var/lib, beside files with credentials. So those parts
// are listed one by one, and within them a file that only its owner or group may read is hidden.
#pragma once

#include "layers/ci/common.hpp"

namespace ci {

// Options of bubblewrap that show the system below `root`, read-only.
Strings system_view(const string& root);

}  // namespace ci
