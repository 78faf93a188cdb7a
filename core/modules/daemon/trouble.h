// Says what is wrong with a daemon, from its rows.
#pragma once

#include "core/modules/daemon/storage.h"

namespace aspen::daemon {

// As Info::phase and Info::problem.
std::string phase_of(const Stored& stored);
std::string problem_of(const std::string& name, const Stored& stored);
// What callers get while no host runs it, if a host has tried.
std::optional<Error> failure_of(const Record& record);
// The problem of a daemon whose host is stuck in the event at `position`, or with 0 in a snapshot.
std::string stuck_text(const std::string& name, const NodeId& host, uint64_t position);
// The position in that text, which is all that hosts store of it. 0 unless the daemon is stuck in an event.
uint64_t stuck_position(const Stored& stored);
std::string why_uncopyable(const std::string& name, const Notes& notes);

}  // namespace aspen::daemon
