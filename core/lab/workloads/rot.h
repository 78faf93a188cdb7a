// Damages the default store's state of one member at a time. No operator helps: the member has to mend
// itself.
#pragma once

#include "core/lab/cluster.h"

namespace aspen::lab {

// Adds a record behind the state machine's back, as if a tombstone were lost. Nobody reads its key, so it
// changes no answer. Returns its part of the digest. Requires: the member serves.
uint64_t add_stray_record(Machine& member);
bool has_stray_record(Machine& member);

// Members get the defaults of 0.5. With every other seed, their logs have every entry.
void adapt_for_mending(uint64_t seed, ClusterOptions& options);
void rot_state(World& world, Cluster& cluster, Random& random);

}  // namespace aspen::lab
