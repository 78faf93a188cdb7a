// Reads of stored rows that replace references by their values (value_files.h). A reference is an outline.
//
// Thread safety: as the Reader or Iterator below.
#pragma once

#include "core/store/store.h"
#include "core/store/value_files.h"

namespace aspen::store {

// Each takes a function that reads the stored rows, because the values must be pinned before that.
// Without `may_wait`, a value that is not in the page cache fails with UNAVAILABLE.
std::unique_ptr<Iterator> iterate_with_values(const ValueFiles& files, bool may_wait,
                                              const std::function<std::unique_ptr<Iterator>()>& iterate);
std::unique_ptr<Reader> snapshot_with_values(std::shared_ptr<const ValueFiles> files,
                                             const std::function<std::unique_ptr<Reader>()>& snapshot);

// Requires: a Pin from before `stored` was read.
Result<RowPtr> with_value(const ValueFiles& files, bool may_wait, Result<RowPtr> stored);

}  // namespace aspen::store
