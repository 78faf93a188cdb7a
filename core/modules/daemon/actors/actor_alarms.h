// Wakes the actors of one kind that have a timer due or an output to deliver.
//
// Timers and outputs are scanned apart, so that a backlog of outputs delays no timer.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {

// Spawns tasks of the kind. `wake` gets only the actors that are placed on this node.
void watch_actor_alarms(Services& daemons, std::shared_ptr<ActorKind> kind,
                        std::function<void(const ActorAlarm&)> wake);

}  // namespace aspen::daemon
