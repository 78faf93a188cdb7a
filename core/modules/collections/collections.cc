#include "core/modules/collections/collections.h"

#include "core/modules/collections/item_decoder.h"

namespace aspen::collections {
namespace {

Outcome found_item(Item item) {
  return {.count = 1,
          .key = std::move(item.key),
          .value = std::move(item.value),
          .priority = static_cast<uint64_t>(item.priority)};
}

// The queries of one collection at one revision.
struct Lookup {
  Snapshot snapshot;
  Layout rows;

  rt::Task<Result<Summary>> summary(rt::Cx& cx) {
    ASPEN_CO_TRY(const std::optional<Bytes> stored, co_await snapshot.get(cx, rows.summary));
    co_return stored ? codec::decode<Summary>(*stored, "collection") : Result<Summary>();
  }

  rt::Task<Result<Outcome>> by_row(rt::Cx& cx, Bytes row) {
    ASPEN_CO_TRY(std::optional<Bytes> value, co_await snapshot.get(cx, row));
    co_return value ? found_item(rows.parse(row, *std::move(value))) : Outcome();
  }

  rt::Task<Result<Outcome>> by_key(rt::Cx& cx, Bytes key) {
    if (rows.kind == Kind::list)
      co_return fail(Code::INVALID_ARGUMENT, "a list has no keys; read it by index");
    if (rows.kind == Kind::priority_queue) {
      ASPEN_CO_TRY(const std::optional<Bytes> rank, co_await snapshot.get(cx, rows.rank(key)));
      if (!rank) co_return Outcome();
      key.insert(0, *rank);
    }
    co_return co_await by_row(cx, rows.item(key));
  }

  rt::Task<Result<Outcome>> by_index(rt::Cx& cx, int64_t index) {
    if (rows.kind == Kind::list) {
      ASPEN_CO_TRY(const Summary list, co_await summary(cx));
      co_return co_await by_row(cx, rows.slot(list.head + list.resolve(static_cast<uint64_t>(index))));
    }
    if (index != 0 && index != -1)
      co_return fail(Code::INVALID_ARGUMENT, "only a list has indexes other than 0 and -1");
    const kv::RangeRequest request{
        .start = rows.item(), .end = prefix_end(rows.item()), .limit = 1, .reverse = index < 0};
    ASPEN_CO_TRY(kv::RangeReply page, co_await snapshot.page(cx, request));
    if (page.entries.empty()) co_return Outcome();
    co_return found_item(rows.parse(page.entries.front().key, std::move(page.entries.front().record.value)));
  }
};

}  // namespace

class Collections::ItemFeed : public Feed {
 public:
  ItemFeed(module::SystemStore& store, const Layout& rows, FeedOptions options)
      : Feed(store, options.follow ? rows.summary : rows.item(), options), decoder_(rows) {}

  rt::Task<Result<std::vector<Item>>> next_items(rt::Cx& cx) {
    for (;;) {
      ASPEN_CO_TRY(kv::ChangeSet changes, co_await next(cx));
      const bool ended = changes.events.empty();
      ASPEN_CO_TRY(std::vector<Item> items, decoder_.decode(std::move(changes)));
      if (ended || !items.empty()) co_return items;
    }
  }

 private:
  ItemDecoder decoder_;
};

rt::Task<Result<>> Collections::stop(rt::Cx& /*cx*/) {
  feeds_.clear();
  co_return Result<>();
}

module::Counters Collections::status() const {
  return {{"writes_total", writes_}, {"reads_total", reads_}, {"watches", feeds_.size()}};
}

rt::Task<Result<Outcome>> Collections::write(rt::Cx& cx, Kind kind, std::string name, Action action,
                                             std::vector<Bytes> keys, std::vector<Bytes> values,
                                             int64_t number, std::vector<Bytes> expected) {
  const Write request{action, std::move(keys), std::move(values), static_cast<uint64_t>(number),
                      std::move(expected)};
  ASPEN_CO_CHECK(check_write(kind, request));
  ++writes_;
  for (uint64_t count = 0;;) {
    Result<Bytes> reply = co_await client_.run(cx, {object_kind(kind), name, codec::encode(request)});
    if (!reply && count > 0) reply.error().applied = Applied::MAYBE;
    if (!reply) co_return std::unexpected(reply.error());
    ASPEN_CO_TRY(Outcome outcome, codec::decode<Outcome>(*reply, "collection reply"));
    outcome.count += count;
    if (action != Action::clear || outcome.size == 0) co_return outcome;
    count = outcome.count;
  }
}

rt::Task<Result<Outcome>> Collections::read(rt::Cx& cx, Kind kind, std::string name, Query query, Bytes key,
                                            int64_t index, bool local) {
  ASPEN_CO_CHECK(client_.check(object_kind(kind), name));
  ++reads_;
  Lookup lookup{{store_, local}, {kind, name}};
  Outcome outcome;
  if (query == Query::size) {
    ASPEN_CO_TRY(const Summary summary, co_await lookup.summary(cx));
    outcome.size = summary.size;
  } else {
    ASPEN_CO_TRY(outcome, co_await (query == Query::key ? lookup.by_key(cx, std::move(key))
                                                        : lookup.by_index(cx, index)));
  }
  // A row's key includes the kind, so only a miss needs this second read.
  if (outcome.count + outcome.size == 0)
    ASPEN_CO_CHECK(co_await lookup.snapshot.check_kind(cx, object_kind(kind), name));
  co_return outcome;
}

rt::Task<Result<Bytes>> Collections::wait(rt::Cx& cx, Kind kind, std::string name) {
  ASPEN_CO_CHECK(client_.check(object_kind(kind), name));
  ItemFeed feed(store_, {kind, name}, {.initial = true, .follow = true});
  ASPEN_CO_CHECK(co_await feed.open(cx, object_kind(kind), name));
  for (;;) {
    ASPEN_CO_TRY(std::vector<Item> items, co_await feed.next_items(cx));
    if (!items.empty()) co_return std::move(items.front().value);
  }
}

rt::Task<Result<uint64_t>> Collections::open(rt::Cx& cx, Kind kind, std::string name, bool initial,
                                             bool follow, bool local, uint64_t first_revision) {
  if (initial && first_revision != 0)
    co_return fail(Code::INVALID_ARGUMENT,
                   "a watch begins with the current items or at a revision, not both");
  ASPEN_CO_CHECK(client_.check(object_kind(kind), name));
  ++reads_;
  auto feed = std::make_shared<ItemFeed>(store_, Layout(kind, name),
                                         FeedOptions{initial, follow, local, first_revision});
  ASPEN_CO_CHECK(co_await feed->open(cx, object_kind(kind), name));
  co_return feeds_.add(std::move(feed));
}

rt::Task<Result<FeedInfo>> Collections::describe(rt::Cx& /*cx*/, uint64_t id) {
  const std::shared_ptr<ItemFeed> feed = feeds_.find(id);
  if (!feed) co_return fail(Code::INVALID_ARGUMENT, "the feed is closed");
  co_return FeedInfo{feed->revision()};
}

rt::Task<Result<std::vector<Item>>> Collections::next(rt::Cx& cx, uint64_t id) {
  const std::shared_ptr<ItemFeed> feed = feeds_.find(id);
  if (!feed) co_return std::vector<Item>();
  co_return co_await feed->next_items(cx);
}

void Collections::close(uint64_t id) {
  feeds_.close(id);
}

}  // namespace aspen::collections
