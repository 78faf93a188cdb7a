// Reads the shards in turn from a cursor, for polls and subscriptions.
#pragma once

#include "core/modules/bus/backend.h"
#include "core/modules/bus/cursor.h"
#include "core/modules/bus/filter.h"
#include "core/modules/bus/types.h"

namespace aspen::bus {

struct Query {
  Cursor cursor;
  Filter filter;
  uint32_t count_max = 0;
  bool skip_removed = false;
};

struct Scan {
  std::vector<Event> events;
  Cursor cursor;        // also past the events that did not match
  bool more = false;    // it stopped before the end of every shard
  uint64_t missed = 0;  // removed by retention, and skipped
};

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED; the back end's, for the cursor "end".
rt::Task<Result<Query>> make_query(rt::Cx& cx, Backend& backend, uint32_t shards, ReadOptions options);
// Does not wait for new events. Errors: COMPACTED; NOT_FOUND for a cursor of other data; the back end's.
rt::Task<Result<Scan>> scan(rt::Cx& cx, Backend& backend, const Query& query);

}  // namespace aspen::bus
