// A store that starts as a snapshot of another and keeps its own writes in memory, to try changes out without
// copying the state. Nothing in it is durable.
//
// Thread safety: none, unlike other stores. Its iterators see later writes.
#pragma once

#include "core/store/store.h"

namespace aspen::store {

// The store that `base` is from must outlive the result.
std::unique_ptr<Store> open_scratch(std::shared_ptr<const Reader> base);

}  // namespace aspen::store
