// The operator's changes of members, as docs/operating/operation.md describes them.
//
// Each requires a healthy cluster, and returns false after a violation.
#pragma once

#include "core/lab/operations/console.h"

namespace aspen::lab::operations {

bool add_member(Console& console);
// And switches its machine off as soon as the removal is acknowledged.
bool remove_member(Console& console, Machine& machine);
// The machine dies first. Requires: everything has three copies.
bool remove_dead_member(Console& console, Machine& machine);
// A machine dies with the only copy of a log or blob, and is removed by force. Requires: everything else has
// three copies.
bool lose_only_copy(Console& console);

// Parts of those, which start no faults and need no health.
bool await_join(Console& console, Machine& machine);
bool remove_node(Console& console, const Machine& machine, NodeId node, bool force);

}  // namespace aspen::lab::operations
