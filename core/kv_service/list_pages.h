// Reads the pages of a range or an index scan at one revision.
//
// The first page is an ordinary read. The caller passes its revision back as `listed_at` with the next
// request, and the node holds that revision in between (open_lists.h). A first page that ends at the caller's
// own limit holds nothing, because most such lists end there.
//
// Holds can fail: they expire, and a disk that is nearly full overrides them. A list that has lost its
// revision resumes at the newest one and logs a warning. The reply's revision shows that. A range with an
// explicit revision fails instead, and its replies have the store's newest revision.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/defaults.h"
#include "core/kv_service/router.h"
#include "core/kv_service/watch_client.h"

namespace aspen::node {

// Whether each page is a read of its own instead.
bool reads_latest_pages(Defaults release);

rt::Task<Result<kv::RangeReply>> range_page(rt::Cx& cx, Router& router, kv::RangeRequest request,
                                            Freshness freshness, uint64_t listed_at);
// Errors: NOT_FOUND, also if the index was dropped and created again since `listed_at`.
rt::Task<Result<kv::IndexScanReply>> index_page(rt::Cx& cx, Router& router, WatchClient& watches,
                                                kv::IndexScanRequest request, uint64_t listed_at);
// Like index_page, but of the store as it is now. It holds no revision.
rt::Task<Result<kv::IndexScanReply>> latest_index_page(rt::Cx& cx, Router& router,
                                                       kv::IndexScanRequest request, uint64_t listed_at);

}  // namespace aspen::node
