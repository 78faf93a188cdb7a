// Says what is wrong with a daemon, from its rows.
#pragma once

#include "core/modules/daemon/storage.h"

namespace aspen::daemon {

// As Info::phase and Info::problem.
std::string phase_of(const Stored& stored);
std::string problem_of(const std::string& name, const Stored& stored);
// What callers get while no host runs it, if a host has tried.
std::optional<Error> failure_of(const Record& record);
std::string why_uncopyable(const std::string& name, const Notes& notes);

}  // namespace aspen::daemon
