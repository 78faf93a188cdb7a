// openat2 with RESOLVE_BENEATH, for Linux before 5.6.
//
// The kernel looks up one name at a time and follows no link. `..` returns to a directory that is still open,
// so a concurrent rename cannot lead it outside.
#pragma once

#include <string>

namespace aspen::wasm {

// Returns a descriptor, or -1 and sets errno: EXDEV if the path leaves `directory`, and ENAMETOOLONG below
// 128 levels of directories.
int walk_beneath(int directory, std::string path, int flags);

}  // namespace aspen::wasm
