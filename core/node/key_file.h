// The identity of a storeless node, kept in a file: one line, "aspenkey1" and the key's seed in base32.
#pragma once

#include "core/group/platform.h"

namespace aspen::node {

// Creates the file, readable by its owner only, when it is absent or empty, and locks it: two running nodes
// with one key would displace each other's connections. Errors: IN_USE, INVALID_ARGUMENT, IO.
Result<std::unique_ptr<KeyFile>> open_key_file(const std::string& path);

}  // namespace aspen::node
