// The space that a kind's deduplication ids take once their jobs have been deleted early.
#pragma once

#include "core/modules/jobs/board/rows.h"

namespace aspen::coord::board {

struct BareIds {
  uint64_t count = 0;
  uint64_t bytes = 0;      // estimated
  uint64_t bytes_max = 0;  // while space is short; more would leave none for results
};

BareIds bare_ids(const State& state, size_t id_bytes = 36);

}  // namespace aspen::coord::board
