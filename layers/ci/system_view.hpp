// What a sandbox sees of the host: its programs, and the settings without which they do not start.
//
// Distributions keep parts of a toolchain in /etc and /var/lib, beside files with credentials. So those parts
// are listed one by one, and within them a file that only its owner or group may read is hidden. The files in
// which tools keep credentials are often public, so those in /usr are left out by name.
#pragma once

#include "layers/ci/public_mounts.hpp"

namespace ci {

// Options of bubblewrap that show the system below `root`, read-only. `mounts` is for a sandbox that has
// root's rights, and otherwise null.
Strings system_view(const string& root, PublicMounts* mounts);

}  // namespace ci
