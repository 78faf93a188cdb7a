#include "core/modules/bus/reader.h"

#include "core/modules/bus/limits.h"

namespace aspen::bus {
namespace {

std::unexpected<Error> foreign_cursor() {
  return fail(
      Code::NOT_FOUND,
      "the cursor belongs to another bus, or the back end has lost events that were read; start again "
      "without a cursor");
}

// Moves the cursor through a page, until the scan is full.
Result<> take_page(const Query& query, uint32_t shard, Page& page, Scan& found) {
  Cursor::Position& position = found.cursor.shards[shard];
  if (position.id == 0) position = {page.id, page.events.empty() ? page.start : page.events[0].offset};
  if (position.id != page.id || position.offset > page.end) return foreign_cursor();
  const auto move_to = [&](uint64_t offset) -> Result<> {
    if (offset > position.offset && !query.skip_removed) {
      return fail(Code::COMPACTED,
                  "retention has removed {} unread events of shard {}; use the option to skip removed events",
                  offset - position.offset, shard);
    }
    found.missed += offset - position.offset;
    position.offset = offset;
    return {};
  };
  ASPEN_CHECK(move_to(page.start));
  for (Stored& event : page.events) {
    if (found.events.size() == query.count_max) break;
    ASPEN_CHECK(move_to(event.offset));
    ++position.offset;
    if (!query.filter.matches(event.data)) continue;
    found.events.push_back(
        {std::move(event.data), shard, event.offset, event.time_ms, encode_cursor(found.cursor)});
  }
  return {};
}

}  // namespace

rt::Task<Result<Query>> make_query(rt::Cx& cx, Backend& backend, uint32_t shards, ReadOptions options) {
  if (options.count_max > kPollEventsMax)
    co_return fail(Code::LIMIT_EXCEEDED, "cannot read {} events at a time; at most {}", options.count_max,
                   kPollEventsMax);
  ASPEN_CO_TRY(Filter filter, Filter::parse(options.filter));
  Cursor cursor;
  cursor.shards.resize(shards);
  if (options.cursor == "end") {
    for (uint32_t shard = 0; shard < shards; ++shard) {
      ASPEN_CO_TRY(const Page page, co_await backend.read(cx, shard, 0, 0));
      cursor.shards[shard] = {page.id, page.end};
    }
  } else if (!options.cursor.empty()) {
    ASPEN_CO_TRY(cursor, decode_cursor(options.cursor));
    if (cursor.shards.size() != shards) co_return foreign_cursor();
  }
  co_return Query{std::move(cursor), std::move(filter),
                  options.count_max != 0 ? options.count_max : kPollEventsDefault, options.skip_removed};
}

rt::Task<Result<Scan>> scan(rt::Cx& cx, Backend& backend, const Query& query) {
  Scan found{.events = {}, .cursor = query.cursor};
  const auto shards = static_cast<uint32_t>(found.cursor.shards.size());
  std::vector<bool> at_end(shards);
  uint32_t unfinished = shards;
  for (size_t bytes = 0; unfinished > 0 && found.events.size() < query.count_max && bytes < kScanBytes;) {
    const uint32_t shard = std::exchange(found.cursor.turn, (found.cursor.turn + 1) % shards);
    if (at_end[shard]) continue;
    const size_t wanted = query.filter.matches_all() ? query.count_max - found.events.size() : kPageEventsMax;
    const uint64_t offset = found.cursor.shards[shard].offset;
    ASPEN_CO_TRY(Page page, co_await backend.read(cx, shard, offset, std::min(wanted, kPageEventsMax)));
    for (const Stored& event : page.events) bytes += event.data.size() + kEventOverheadBytes;
    ASPEN_CO_CHECK(take_page(query, shard, page, found));
    const uint64_t reached = found.cursor.shards[shard].offset;
    at_end[shard] = reached >= page.end || reached == offset;
    unfinished -= at_end[shard] ? 1 : 0;
    // Parsing is slow, and the memory back end never suspends.
    if (!query.filter.matches_all() && !at_end[shard]) ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  found.more = unfinished > 0;
  co_return found;
}

}  // namespace aspen::bus
