// How much of its limits a store uses.
#pragma once

#include "core/kv_service/replica.h"

namespace aspen::node {

// What all queues, collections, jobs and coordination objects store. Requires: it is not being replaced.
uint64_t objects_bytes(Replica& replica);
// As module::note_use. `store` is empty for the default one.
void note_store_use(Replica& replica, const std::string& store, module::Counters& into);

}  // namespace aspen::node
