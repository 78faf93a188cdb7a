// Which build this is. Defined by the library aspen_release (cmake/release.cmake), which core/module links.
#pragma once

namespace aspen {

// "major.minor.patch".
const char* release_version();
// The first seven digits of the Git commit, or "unknown".
const char* release_commit();

}  // namespace aspen
