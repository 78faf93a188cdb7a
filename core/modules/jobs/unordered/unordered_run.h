// This folder is the older of the two replay engines. It finds a recorded step by its name, and stores no
// order. It serves the runs that earlier releases stored, clusters below kClusterVersionOrderedRuns, and the
// C operations that take one step at a time. New features belong in ../runs.
//
// An unordered run is the attempt of a run in that format: it turns the run's commands into those operations.
// A command that this format cannot store makes the run ordered from the next attempt on, or waits for the
// cluster version that allows it.
#pragma once

#include "core/modules/jobs/runs/run.h"

namespace aspen::jobs {

std::shared_ptr<Run> make_unordered_run(Worker& worker, const board::Delivery& delivery);

}  // namespace aspen::jobs
