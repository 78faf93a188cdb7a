// A small checksummed file that is replaced whole: after a crash it has the old or the new content.
//
// Both functions block on the disk. Thread safety: one call at a time for a name.
#pragma once

#include "core/journal/directory.h"

namespace aspen::node {

inline constexpr size_t kKeptFileBytesMax = 4u << 20;

// Empty if there is none. Errors: CORRUPT, IO.
Result<Bytes> read_kept_file(journal::Directory& directory, const std::string& name);
// Durable when it returns. Requires: at most kKeptFileBytesMax. Errors: IO.
Result<> write_kept_file(journal::Directory& directory, const std::string& name, BytesView content);

}  // namespace aspen::node
