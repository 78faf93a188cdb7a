// Erases all keys of a range, however many.
//
// One command may only change so much (limits.h), so this takes many: each erases the next keys of the range
// in one step, and nothing else. Others see a part of it gone meanwhile, and what they put behind the place
// where it is stays.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv/tuple.h"
#include "core/kv_service/router.h"

namespace aspen::node {

struct RangeErased {
  uint64_t keys = 0;
  uint64_t revision = 0;  // of the last step
};

// `range.end` empty: no end. Errors: as of a write; they say how many keys are gone, and calling again goes
// on. `guards` are steps, such as a fence, that go into every command.
rt::Task<Result<RangeErased>> erase_range(rt::Cx& cx, Router& router, kv::KeyRange range,
                                          std::vector<kv::Op> guards = {});

}  // namespace aspen::node
