// Checks of what the counter's and the bank's scripts (workloads/scripts.h) have left in the store.
#pragma once

#include "core/lab/cluster.h"

namespace aspen::lab {

inline constexpr size_t kAccounts = 8;

// The counter has every acknowledged increment, and at most those in doubt besides.
void check_counter(World& world, Cluster& cluster);
// Every read of all accounts, and the final state, has the opening sum.
void check_bank(World& world, Cluster& cluster);

}  // namespace aspen::lab
