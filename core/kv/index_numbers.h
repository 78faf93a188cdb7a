// Scans a json: index in numeric order. The index stores all integers before all doubles, as tuples sort, so
// a scan reads both halves and merges them. Equal numbers sort by their encoding, then by key.
//
// The wire format requires a reply in byte order. The member therefore selects a page in numeric order and
// sends it in byte order, and the client sorts it again. Pages of other indexes never span both halves, so
// the client leaves them alone.
#pragma once

#include "core/kv/index_read.h"

namespace aspen::kv {

// The request with bounds of the type that the index stores.
IndexScanRequest as_stored(IndexScanRequest request, const Index& index);

// Like scan_index, with the ordering above.
Result<IndexScanReply> scan_index_by_value(const store::Reader& rows, uint32_t generation, const Index& index,
                                           const IndexScanRequest& request, size_t marks_max);

// Whether such a scan comes to the entry, which is an index_entry().
bool scan_covers(const Index& index, const IndexScanRequest& request, BytesView entry);

// Sorts a received page into numeric order, keeping its direction.
void restore_numeric_order(std::vector<IndexEntry>& entries);

}  // namespace aspen::kv
