// Takes strict health at its word. In the instant that it passes, a random member is stopped or destroyed, or
// a failure domain that `aspen doctor` calls safe is.
//
// Oracle:
//   "a member or zone can go"  everything with three copies soon takes a write, and has what was acknowledged
#pragma once

#include "core/lab/operations/console.h"

namespace aspen::lab::operations {

// For ClusterOptions::configure. The seed decides how many zones there are, if any.
void give_zone(const World& world, const Machine& machine, node::NodeOptions& options);

// Afterwards the victims run again, or are removed and replaced. `probe` uses what the application does not.
// Does nothing with fewer than three voters. False after a violation. Requires: the application is open.
bool strike_when_healthy(Console& console, const VisitBody& probe = {});

}  // namespace aspen::lab::operations
