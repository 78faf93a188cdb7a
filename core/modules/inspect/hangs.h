// Finds the steps and the actors' methods that seem to hang. Nothing would ever end them, and work waits
// behind them.
#pragma once

#include "core/module/module.h"
#include "core/modules/inspect/protocol.h"

namespace aspen::inspect {

// Those that have run for kHungAgeMin without a timeout. Of one step or method, it names the oldest.
std::vector<module::Diagnosis::Problem> find_hangs(const Listings& listings);

}  // namespace aspen::inspect
