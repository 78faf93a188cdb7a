// What a stopped member should hold, by its own copy of the default store.
//
// Thread safety: none. Blocks on the disk.
#pragma once

#include <map>

#include "core/kv/state_machine.h"

namespace aspen::node {

struct ExpectedHoldings {
  std::map<uint64_t, std::string> store_names;  // by id, of all named stores
  uint64_t blobs = 0;                           // of which the member is a holder
};

Result<ExpectedHoldings> expected_holdings(const kv::StateMachine& machine, const NodeId& member);

}  // namespace aspen::node
