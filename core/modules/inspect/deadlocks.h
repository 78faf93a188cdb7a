// Finds deadlocks in the listings of nodes.
//
// A party is a task, or a handler with all its tasks. It waits for its pending operations. A resource waits
// for the parties that occupy it. Whatever is not listed counts as able to go on, so a gap gives no false
// alarm.
#pragma once

#include "core/module/module.h"
#include "core/modules/inspect/resources.h"

namespace aspen::inspect {

// What the store says of jobs that are awaited but not running.
struct IdleJobs {
  // For a ready job its kind's workers, for a suspended workflow its children. Any one may let it go on.
  std::map<Resource, std::vector<Resource>> waits;
  std::map<Resource, uint64_t> workers;
};

// Requires: all entries existed at one moment.
std::vector<module::Diagnosis::Problem> find_deadlocks(const Listings& listings, const IdleJobs& jobs);

}  // namespace aspen::inspect
