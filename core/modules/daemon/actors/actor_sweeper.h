// Removes what has expired of one kind: idle actors, tombstones and idempotency keys.
// A host sweeps the actors that are placed on it, and one host the keys.
//
// It scans keys only. Rows are written in the order of their revisions, so once one is found to be too young,
// no later one is read.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {

// Spawns a task of the kind.
void sweep_actors(ActorServices& services, std::shared_ptr<ActorKind> kind);

}  // namespace aspen::daemon
