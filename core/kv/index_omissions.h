// Scans an index together with the records whose entries it omits.
//
// A whole index omits a record with too many values, and stores one entry that says so. An index of an older
// cluster version omits more, without a trace. So a member's first scan of that one surveys all its records.
// Writes keep the member's list of omitted records complete, and each scan reads those records.
#pragma once

#include "core/kv/index_read.h"

namespace aspen::kv {

// Like scan_index_by_value. A reply with more to come but no entry may be a step of the survey, or
// of a cut scan that has passed only entries that it leaves out.
// Errors: LIMIT_EXCEEDED if the omitted records are too many to read, or UNAVAILABLE while they are entered.
Result<IndexScanReply> scan_with_omitted(const store::Reader& rows, uint32_t generation,
                                         const Indexes& indexes, const Index& index,
                                         const IndexScanRequest& request, size_t marks_max,
                                         uint32_t cluster_version);

}  // namespace aspen::kv
