// The attempt of a run in the format of earlier releases: turns its commands into the calls that they made.
//
// A command that this format cannot store makes the run ordered from the next attempt on, or waits for the
// cluster version that allows it.
#pragma once

#include "core/modules/jobs/runs/run.h"

namespace aspen::jobs {

std::shared_ptr<Run> make_unordered_run(Worker& worker, const board::Delivery& delivery);

}  // namespace aspen::jobs
