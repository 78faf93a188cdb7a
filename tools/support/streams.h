// Makes the standard streams safe to use when they are closed, full or without a reader. Losing an answer on
// stdout is an error. Losing a line on stderr is not.
#pragma once

#include <functional>
#include <string_view>

#include "tools/support/failure.h"

namespace aspen::tools {

// Replaces `stdout` and `stderr`. Afterwards a write to stderr never fails, and neither raises a signal. A
// failed write to stdout sets ferror(stdout), and fmt::print throws std::system_error. Requires: no file has
// been opened and no thread started.
void guard_streams();

// Runs foreign code with the streams and the signal dispositions that the process had before guard_streams().
int with_plain_streams(const std::function<int()>& run);

// Flushes stdout. Returns the first write error since the last call.
Result<> flush_answer();

// Writes one line to stderr, or drops it if the reader has stopped reading. Any thread may call it.
void log_line(std::string_view line);

}  // namespace aspen::tools
