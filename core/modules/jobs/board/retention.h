// The space that a kind's finished jobs may take.
#pragma once

#include "core/module/steps/object.h"
#include "core/modules/jobs/board/rows.h"

namespace aspen::coord::board {

// The key in Table::expiry of an ended job whose retention begins at `time`.
Bytes expiry_from(WallNs time, const JobRow& job);
// What it adds to State::kept_bytes.
uint64_t kept_size(const JobRow& job);
Bytes kept_row(const JobRow& job);
bool keeps_too_much(const State& state, const Object::Space& space);

// The deduplication ids of jobs that were deleted early.
struct BareIds {
  uint64_t count = 0;
  uint64_t bytes = 0;      // estimated
  uint64_t bytes_max = 0;  // while space is short; more would leave none for results
};

BareIds bare_ids(const State& state, size_t id_bytes = 36);

}  // namespace aspen::coord::board
