// How the state machine applies the steps of collections (protocol.h) and of the registry (endpoint.h).
#pragma once

#include "core/module/steps/object.h"

namespace aspen::collections {

extern const coord::Rules kCollectionRules;
extern const coord::Rules kRegistryRules;
extern const coord::Mending kCollectionMending;
extern const coord::Mending kRegistryMending;

}  // namespace aspen::collections
