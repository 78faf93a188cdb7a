// Reads the offsets of a time zone from the system's database (RFC 8536).
#pragma once

#include "core/modules/jobs/board/cron.h"

namespace aspen::jobs {

// The shifts for a hundred years from the Unix time `from`, in seconds. `name` is like Europe/Berlin; empty
// means UTC. The database is in $TZDIR or /usr/share/zoneinfo. Errors: INVALID_ARGUMENT.
Result<std::vector<coord::board::Shift>> load_time_zone(const std::string& name, int64_t from);
// The same from a file's contents. Empty if they are not valid.
std::vector<coord::board::Shift> parse_time_zone(BytesView file, int64_t from);

}  // namespace aspen::jobs
