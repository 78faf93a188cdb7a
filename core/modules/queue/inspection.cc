// The operator's part of Queues: counts, peeks, dead letters and deletion.
#include "core/module/access.h"
#include "core/modules/queue/pipeline.h"
#include "core/modules/queue/queues.h"
#include "core/modules/queue/rows.h"
#include "core/rt/timeout.h"

namespace aspen::coord {
namespace {

constexpr uint32_t kHeadersPerPage = 1000;
constexpr size_t kQueuesNamedMax = 10;  // by `aspen doctor`
constexpr size_t kIdleQueuesCheckedMax = 100;
constexpr DurationNs kUnservedTime = 600 * kSecond;

queue::Info describe_queue(std::string name, const Header& header, const queue::State& state) {
  constexpr uint64_t kLeaptIds = uint64_t{1} << 36;  // after a restore, they no longer count the items
  const uint64_t numbered = state.last_id - state.id_base();
  return {.name = std::move(name),
          .ready = state.ready.size,
          .delayed = state.delayed,
          .blocked = state.blocked,
          .in_flight = state.in_flight,
          .dead = state.dead,
          .bytes = state.bytes,
          .takers = header.waiters,
          .put = numbered < kLeaptIds ? numbered : state.acked + state.items(),
          .acked = state.acked,
          .attempts_max = state.settings.attempts_max,
          .items_max = state.settings.items_max};
}

Result<> add_queues(const kv::RangeReply& headers, std::vector<queue::Info>& queues) {
  for (const kv::KeyRecord& row : headers.entries) {
    ASPEN_TRY(const Header header, codec::decode<Header>(row.record.value, "object"));
    if (header.kind != Kind::queue) continue;
    ASPEN_TRY(const queue::State state, queue::decode_state(header.state));
    if (state.exists) queues.push_back(describe_queue(row.key.substr(1), header, state));
  }
  return {};
}

struct StoredQueue {
  module::SystemStore& store;
  std::string name;
  uint64_t generation;

  Bytes key(queue::Table table, BytesView rest = {}) const {
    return queue::row_key(name, generation, table, rest);
  }
};

// Adds what the item's row only refers to. Empty if the item was removed meanwhile.
rt::Task<Result<std::optional<queue::Item>>> load_item(rt::Cx& cx, const StoredQueue& from, uint64_t id,
                                                       queue::ItemRow row, bool may_have_headers) {
  queue::Item item{id, std::move(row.data), row.key, row.attempt, 0, row.reason};
  if (may_have_headers) {
    const Bytes key = from.key(queue::Table::headers, sortable(id));
    ASPEN_CO_TRY(const kv::GetReply got, co_await from.store.get(cx, {key}));
    if (got.record) {
      ASPEN_CO_TRY(auto stored, codec::decode<queue::HeadersRow>(got.record->value, "headers"));
      item.headers = std::move(stored.headers);
    }
  }
  if (item.data.size() != row.size) {
    const Bytes key = from.key(queue::Table::payload, sortable(id));
    ASPEN_CO_TRY(kv::GetReply payload, co_await from.store.get(cx, {key}));
    if (!payload.record) co_return std::optional<queue::Item>();
    item.data = std::move(payload.record->value);
  }
  co_return std::optional(std::move(item));
}

const char* item_state(const queue::ItemRow& row, WallNs now) {
  if (row.token != 0) return "in_flight";
  return row.due > now ? "delayed" : "waiting";
}

}  // namespace

rt::Task<Result<queue::Info>> Queues::info(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name));
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  co_return describe_queue(std::move(name), header, state);
}

rt::Task<Result<std::vector<queue::Info>>> Queues::list(rt::Cx& cx, std::string after) {
  const crypto::Membership& own = context_.identity.membership;
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes,
               module::listed_prefixes(own, crypto::Permission::coordinate));
  std::vector<queue::Info> queues;
  for (const Bytes& prefix : prefixes) {
    kv::RangeRequest rest{header_key(std::max(crypto::lowest_name(prefix), after + '\0')),
                          prefix_end(header_key(prefix)), kHeadersPerPage};
    while (queues.empty() && rest.start < rest.end) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await context_.store->range(cx, rest));
      ASPEN_CO_CHECK(add_queues(page, queues));
      rest.start = page.more ? page.continuation : rest.end;
    }
  }
  co_return queues;
}

rt::Task<Result<bool>> Queues::is_unserved(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name));
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  if (header.claims > 0) co_return false;
  const Bytes key = queue::row_key(name, state.generation, queue::Table::item, sortable(state.ready.head));
  ASPEN_CO_TRY(const kv::GetReply next, co_await context_.store->get(cx, {key}));
  if (!next.record) co_return false;
  ASPEN_CO_TRY(const auto item, codec::decode<queue::ItemRow>(next.record->value, "queue item"));
  co_return item.ready_since() != 0 && item.ready_since() < cx.env().wall_now() - kUnservedTime;
}

rt::Task<std::vector<module::Diagnosis>> Queues::find_problems(rt::Cx& cx, DurationNs patience) {
  module::Diagnosis found{"queues", {}};
  size_t checked = 0, with_dead = 0, idle = 0;
  const auto check_all = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (std::string after;;) {
      ASPEN_CO_TRY(const std::vector<queue::Info> page, co_await list(task, after));
      if (page.empty()) co_return Result<>();
      after = page.back().name;
      checked += page.size();
      for (const queue::Info& one : page) {
        if (one.ready > 0 && one.in_flight == 0 && ++idle <= kIdleQueuesCheckedMax &&
            found.problems.size() < kQueuesNamedMax) {
          if (const Result<bool> unserved = co_await is_unserved(task, one.name); unserved.value_or(false)) {
            found.problems.push_back(
                {false,
                 fmt::format("queue {} has no taker, and its next item has waited for over 10 minutes",
                             one.name),
                 "start a worker for it, check the queue's spelling, or look for hung handlers with `aspen "
                 "inspect`"});
          }
        }
        if (one.dead == 0 || ++with_dead > kQueuesNamedMax) continue;
        found.problems.push_back(
            {false, fmt::format("queue {} has {} dead letter{}", one.name, one.dead, one.dead > 1 ? "s" : ""),
             "see why with `aspen queue dead`, then run `aspen queue retry` or `aspen queue discard`"});
      }
    }
  };
  Result<> listed;
  if (patience > 0) listed = co_await rt::timeout(cx, patience, check_all);
  if (checked == 0) co_return std::vector<module::Diagnosis>();
  found.summary = fmt::format("{} checked, and none has dead letters", checked);
  constexpr const char* kList = "run `aspen queue list`";
  if (with_dead > kQueuesNamedMax)
    found.problems.push_back(
        {false, fmt::format("more queues have dead letters: {} in all", with_dead), kList});
  if (!listed) {
    found.problems.push_back(
        {false, fmt::format("only {} queues were checked: {}", checked, listed.error().message), kList});
  }
  co_return std::vector<module::Diagnosis>(1, found);
}

rt::Task<Result<Queues::Items>> Queues::peek(rt::Cx& cx, std::string name, uint64_t after,
                                             uint32_t count_max) {
  if (count_max == 0) count_max = queue::kPeekItemsDefault;
  if (count_max > queue::kBatchItemsMax) {
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "cannot peek at {} items at a time; at most {}", count_max,
                          queue::kBatchItemsMax);
  }
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name));
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  const StoredQueue stored{*context_.store, std::move(name), state.generation};
  const Bytes prefix = stored.key(queue::Table::item);
  kv::RangeRequest rest{prefix + sortable(after) + '\0', prefix_end(prefix), count_max};
  Items items;
  size_t bytes = 0;
  const auto wants_more = [&] { return items.size() < count_max && bytes < queue::kPeekBytesMax; };
  while (state.exists && rest.start < rest.end && wants_more()) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await context_.store->range(cx, rest));
    rest.start = page.more ? page.continuation : rest.end;
    for (size_t i = 0; i < page.entries.size() && wants_more(); ++i) {
      const kv::KeyRecord& entry = page.entries[i];
      ASPEN_CO_TRY(const auto row, codec::decode<queue::ItemRow>(entry.record.value, "queue item"));
      const uint64_t id = from_sortable(entry.key.substr(prefix.size()));
      ASPEN_CO_TRY(auto item, co_await load_item(cx, stored, id, row, row.has_headers.has_value()));
      if (!item) continue;
      item->state = item_state(row, context_.executor.env().wall_now());
      bytes += item->data.size();
      items.push_back(*std::move(item));
    }
  }
  co_return items;
}

rt::Task<Result<Queues::Items>> Queues::dead_letters(rt::Cx& cx, std::string name, uint64_t after) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name));
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  const Bytes prefix = queue::row_key(name, state.generation, queue::Table::dead);
  kv::RangeRequest rest{prefix + sortable(after) + '\0', prefix_end(prefix), queue::kDeadLetterPage};
  const StoredQueue stored{*context_.store, std::move(name), state.generation};
  const Bytes headers = stored.key(queue::Table::headers);
  const kv::RangeRequest first_headers{
      .start = headers + sortable(after), .end = prefix_end(headers), .limit = 1, .keys_only = true};
  ASPEN_CO_TRY(const kv::RangeReply any, co_await context_.store->range(cx, first_headers));
  const bool may_have_headers = !any.entries.empty() || any.more;
  Items items;
  for (bool more = state.dead > 0; more && items.empty();) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await context_.store->range(cx, rest));
    for (const kv::KeyRecord& entry : page.entries) {
      const uint64_t id = from_sortable(entry.key.substr(prefix.size()));
      ASPEN_CO_TRY(queue::ItemRow row, codec::decode<queue::ItemRow>(entry.record.value, "dead letter"));
      ASPEN_CO_TRY(auto item, co_await load_item(cx, stored, id, std::move(row), may_have_headers));
      if (!item) continue;
      item->state = "dead";
      items.push_back(*std::move(item));
    }
    more = page.more;
    rest.start = page.continuation;
  }
  co_return items;
}

rt::Task<Result<queue::Change>> Queues::move_dead(rt::Cx& cx, std::string name, uint64_t id, bool discard) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name));
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  if (state.is_deleted_id(id)) co_return aspen::fail(Code::NOT_FOUND, "{}", queue::deleted_id_text(name, id));
  const Bytes prefix = queue::row_key(name, state.generation, queue::Table::dead);
  kv::RangeRequest rest{.start = prefix + sortable(id),
                        .end = prefix + sortable(id != 0 ? id : state.last_id) + '\0',
                        .limit = queue::kDeadLetterPage,
                        .keys_only = true};
  queue::Change change;
  const auto move_page = [&]() -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await context_.store->range(cx, rest));
    rest.start = page.more ? page.continuation : rest.end;
    queue::Redrive redrive{.discard = discard};
    for (const kv::KeyRecord& row : page.entries)
      redrive.ids.push_back(from_sortable(row.key.substr(prefix.size())));
    ASPEN_CO_TRY(const PipelinePtr line, pipeline(name, Side::consumer));
    ASPEN_CO_TRY(const queue::Outcome outcome, co_await line->submit(std::move(redrive))(cx));
    change.items += outcome.count;
    co_return Result<>();
  };
  while (state.dead > 0 && rest.start < rest.end) {
    Result<> moved = co_await move_page();
    if (!moved && change.items > 0) moved.error().applied = Applied::MAYBE;
    ASPEN_CO_CHECK(moved);
  }
  if (id != 0 && change.items == 0)
    co_return aspen::fail(Code::NOT_FOUND, "queue {} has no dead letter {}", name, id);
  co_return change;
}

rt::Task<Result<queue::Change>> Queues::redrive(rt::Cx& cx, std::string name, uint64_t id) {
  return move_dead(cx, std::move(name), id, false);
}

rt::Task<Result<queue::Change>> Queues::discard(rt::Cx& cx, std::string name, uint64_t id) {
  return move_dead(cx, std::move(name), id, true);
}

rt::Task<Result<>> Queues::erase(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(co_await client_.run(cx, queue::make_step(name, queue::Delete{})));
  if (!client_.check(Kind::queue, name)) co_return Result<>();  // an administrator has no takers
  ASPEN_CO_TRY(const PipelinePtr line, pipeline(name, Side::consumer));
  line->close_takers();  // their claims would keep the name in use
  co_return co_await line->drain(cx);
}

}  // namespace aspen::coord
