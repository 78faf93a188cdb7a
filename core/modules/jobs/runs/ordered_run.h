// The attempt of a run whose outcomes have an order: reads and writes the store for the decisions of turns.h.
#pragma once

#include "core/modules/jobs/runs/run.h"

namespace aspen::jobs {

// Requires: the delivery's terms say that the run is ordered.
std::shared_ptr<Run> make_ordered_run(Worker& worker, const board::Delivery& delivery);

}  // namespace aspen::jobs
