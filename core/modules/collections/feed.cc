#include "core/modules/collections/feed.h"

namespace aspen::collections {

rt::Task<Result<kv::RangeReply>> Snapshot::page(rt::Cx& cx, kv::RangeRequest request) {
  for (;;) {
    request.revision = revision_;
    ASPEN_CO_TRY(kv::RangeReply reply,
                 co_await (local_ ? store_.range_local(cx, request) : store_.range(cx, request)));
    if (revision_ == 0) revision_ = reply.revision;
    if (!reply.entries.empty() || !reply.more) co_return reply;
    (request.reverse ? request.end : request.start) = std::move(reply.continuation);
  }
}

rt::Task<Result<std::optional<Bytes>>> Snapshot::get(rt::Cx& cx, Bytes key) {
  ASPEN_CO_TRY(kv::RangeReply reply, co_await page(cx, {.start = key, .end = key + '\0'}));
  if (reply.entries.empty()) co_return std::optional<Bytes>();
  co_return std::optional(std::move(reply.entries.front().record.value));
}

rt::Task<Result<>> Snapshot::check_kind(rt::Cx& cx, coord::Kind kind, std::string name) {
  ASPEN_CO_TRY(const std::optional<Bytes> row, co_await get(cx, coord::header_key(name)));
  if (!row) co_return Result<>();
  ASPEN_CO_TRY(const coord::Header header, codec::decode<coord::Header>(*row, "object"));
  co_return coord::check_kind(name, header.kind, kind);
}

rt::Task<Result<std::unique_ptr<module::SystemWatch>>> Snapshot::watch(rt::Cx& cx, const Bytes& prefix,
                                                                       uint64_t after) {
  return store_.watch(cx, prefix, prefix_end(prefix), after + 1);
}

rt::Task<Result<>> Feed::open(rt::Cx& cx, coord::Kind kind, std::string name) {
  ASPEN_CO_CHECK(co_await snapshot_.check_kind(cx, kind, std::move(name)));
  if (options_.follow) {
    ASPEN_CO_TRY(watch_, co_await snapshot_.watch(cx, prefix_, revision()));
  }
  co_return Result<>();
}

rt::Task<Result<kv::ChangeSet>> Feed::next(rt::Cx& cx) {
  while (reading_ != nullptr) ASPEN_CO_CHECK(co_await idle_.wait(cx));  // a cancelled call is still ending
  if (closed_) co_return kv::ChangeSet();
  rt::Region region(cx);
  reading_ = &region;
  auto join = region.spawn("feed", [this](rt::Cx& task) { return read(task); });
  auto outcome = co_await join.wait(cx);
  co_await region.close();
  reading_ = nullptr;
  idle_.notify_all();
  if (closed_) co_return kv::ChangeSet();
  co_return std::move(outcome).result();
}

rt::Task<Result<kv::ChangeSet>> Feed::read(rt::Cx& cx) {
  kv::ChangeSet current;
  if (options_.initial) {
    ASPEN_CO_TRY(kv::RangeReply page,
                 co_await snapshot_.page(cx, {.start = next_row_, .end = prefix_end(prefix_)}));
    options_.initial = page.more;
    hold_ = page.more ? snapshot_.hold(cx.now()) : nullptr;
    next_row_ = std::move(page.continuation);
    for (kv::KeyRecord& row : page.entries)
      current.events.push_back({.key = std::move(row.key), .record = std::move(row.record)});
  }
  if (!current.events.empty() || !watch_) co_return current;
  co_return co_await watch_->next(cx);
}

void Feed::close() {
  closed_ = true;
  if (reading_ != nullptr) reading_->cancel({rt::CancelKind::user, "the watch is closed"});
}

}  // namespace aspen::collections
