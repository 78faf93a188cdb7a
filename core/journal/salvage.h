// Reads every intact record of a journal that does not open. Changes nothing.
//
// Thread safety: none. Blocks, and holds one segment in memory.
#pragma once

#include <functional>

#include "core/journal/directory.h"
#include "core/journal/format.h"

namespace aspen::journal {

struct Losses {
  uint64_t records = 0;  // between intact ones
  bool may_lack_end = true;
};

// `take` gets the records in their order. Errors: IO, UNSUPPORTED, those of `take`.
Result<Losses> salvage(Directory& directory,
                       const std::function<Result<>(uint64_t sequence, const Record& record)>& take);

}  // namespace aspen::journal
