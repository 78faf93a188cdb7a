// The host program may change its working directory at any time. So a relative path is resolved once, when it
// is given, and the engine uses only the result.
//
// Thread safety: any thread.
#pragma once

#include <string>

namespace aspen {

// An absolute path. It leads through /proc if this user cannot reach the directory by its name.
std::string working_directory();

// An empty path, an absolute one and a URL stay as they are.
std::string resolve_path(const std::string& path, const std::string& directory = working_directory());

// For a folder that stays in use while a symbolic link to it may be changed. It need not exist yet.
std::string without_links(const std::string& path);

// The folder of the file that holds this code, and the working directory when that was loaded. Empty if
// unknown.
const std::string& library_directory();
const std::string& initial_directory();

}  // namespace aspen
