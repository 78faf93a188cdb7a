// The members' part in named stores' pins.
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/steps/step.h"
#include "core/module/tasks.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/stores/host.h"
#include "core/modules/stores/partitions.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kCheckPeriod = 200 * kMillisecond;
constexpr DurationNs kStepTime = 5 * kSecond;
constexpr size_t kHoldsMax = 4096;  // that one sweep ends

kv::Op blob_step(const std::string& digest, const auto& step) {
  return {.kind = kv::Op::Kind::step, .key = blob::entry_key(digest), .value = codec::encode(step)};
}

rt::Task<Result<>> write_if(rt::Cx& cx, module::SystemStore& store, kv::Transaction change) {
  return module::within(cx, kStepTime,
                        [&store, change = std::move(change)](rt::Cx& task) -> rt::Task<Result<>> {
                          ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(task, change));
                          if (ASPEN_BUGGIFY("stores-pins-reply-lost"))
                            co_return fail(Code::CONNECTION_LOST, "the reply was lost");
                          if (reply.succeeded) co_return Result<>();
                          co_return fail(Code::UNAVAILABLE, "another member is working on the same pins");
                        });
}

rt::Task<Result<>> unpin_all(rt::Cx& cx, module::SystemStore& default_store, std::span<const BlobPin> pins,
                             std::vector<kv::Compare> compares = {}) {
  for (size_t first = 0; first < pins.size(); first += blob::kPinStepsMax) {
    kv::Transaction change{.compares = compares};
    for (const BlobPin& pin : pins.subspan(first, std::min(blob::kPinStepsMax, pins.size() - first)))
      change.then.push_back(blob_step(pin.digest, blob::PinStep{.pin = pin.name, .remove = true}));
    ASPEN_CO_CHECK(co_await write_if(cx, default_store, std::move(change)));
  }
  co_return Result<>();
}

// The live pins of named stores on a page of blobs.
struct PinPage {
  std::vector<BlobPin> pins = {};
  uint64_t revision = 0;
  int64_t blobs = 0;
  Bytes next = blob::entry_key({});  // empty at the end
};

rt::Task<Result<PinPage>> read_pins(rt::Cx& cx, module::SystemStore& default_store, Bytes start, bool local) {
  const kv::RangeRequest request{
      .start = std::move(start), .end = blob::entry_key("\xff"), .limit = blob::page_entries_max()};
  kv::RangeReply rows;
  ASPEN_CO_CHECK(co_await module::within(cx, kStepTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(rows, co_await (local ? default_store.range_local(task, request)
                                       : default_store.range(task, request)));
    co_return Result<>();
  }));
  PinPage page{.revision = rows.revision,
               .blobs = std::ssize(rows.entries),
               .next = rows.more ? rows.continuation : Bytes()};
  for (const kv::KeyRecord& row : rows.entries) {
    ASPEN_CO_TRY(const blob::Entry entry, blob::decode_entry(row.record.value));
    for (const blob::Pin& pin : entry.pins) {
      if (pin.live(cx.env().wall_now()) && !crypto::split_store(pin.name).store.empty())
        page.pins.push_back({entry.digest, pin.name});
    }
  }
  co_return page;
}

// The outbox's first whole revisions, as many as one transaction can forward.
rt::Task<Result<kv::RangeReply>> read_outbox(rt::Cx& cx, module::SystemStore& store) {
  const module::Span outbox = module::Span::prefix(module::Area::pin_outbox, {});
  const size_t rows_max = lab_limit("stores-outbox-rows", blob::kPinStepsMax, 3);
  kv::RangeReply all{{}, true, outbox.start};
  // A page may end anywhere. With one row more than a transaction has, the first revision is whole.
  while (all.more && all.entries.size() <= rows_max) {
    kv::RangeRequest rest{.start = all.continuation, .end = outbox.end};
    rest.limit = static_cast<uint32_t>(rows_max + 1 - all.entries.size());
    rest.revision = all.revision;
    ASPEN_CO_TRY(kv::RangeReply page, co_await store.range(cx, rest));
    if (all.revision == 0) all.revision = page.revision;
    std::ranges::move(page.entries, std::back_inserter(all.entries));
    all.continuation = std::move(page.continuation);
    all.more = page.more && !ASPEN_MUTANT("store-outbox-read-in-part");
  }
  if (all.entries.size() <= rows_max) co_return all;
  const Bytes partial = blob::outbox_key(blob::outbox_revision(all.entries.back().key));
  std::erase_if(all.entries, [&](const kv::KeyRecord& row) { return row.key.starts_with(partial); });
  if (all.entries.empty()) co_return fail(Code::CORRUPT, "a revision has too many pins");
  co_return all;
}

// The cursor, and the comparisons under which it still is that of this store.
rt::Task<Result<PinCursor>> read_cursor(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                                        const module::StoreName& name, std::vector<kv::Compare>& compares) {
  const Bytes key = cursor_key(name.name);
  ASPEN_CO_TRY(const kv::GetReply got, co_await default_store.get(cx, {key}));
  compares = {kv::mod_revision_is(key, got.record ? got.record->mod_revision : 0)};
  PinCursor cursor;
  if (got.record) {
    ASPEN_CO_TRY(cursor, codec::decode<PinCursor>(got.record->value, "cursor of pins"));
  } else {
    ASPEN_CO_TRY(const std::optional<Row> row, co_await catalog.find(cx, name.name));
    cursor = {.store = row ? id_of(*row) : 0};
    compares.push_back(kv::mod_revision_is(entry_key(name.name), row ? row->revision : 0));
  }
  if (cursor.store == name.id && !cursor.deleted) co_return cursor;
  co_return fail(Code::NOT_FOUND, "{} was deleted", title(name.name));
}

}  // namespace

rt::Task<Result<uint64_t>> forward_pins(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                                        module::StoreName name, module::SystemStore& store) {
  for (;;) {
    ASPEN_CO_TRY(const kv::RangeReply outbox, co_await read_outbox(cx, store));
    const std::vector<kv::KeyRecord>& rows = outbox.entries;
    if (rows.empty()) co_return outbox.revision;
    const uint64_t last = blob::outbox_revision(rows.back().key);

    kv::Transaction change;
    ASPEN_CO_TRY(const PinCursor cursor,
                 co_await read_cursor(cx, default_store, catalog, name, change.compares));
    for (const kv::KeyRecord& one : rows) {
      ASPEN_CO_TRY(const auto row, codec::decode<blob::OutboxRow>(one.record.value, "deferred pin"));
      const blob::DeferredPin& step = row.step;
      if (blob::outbox_revision(one.key) <= cursor.forwarded ||
          crypto::split_store(step.pin).store != name.name)
        continue;
      change.then.push_back(step.remove
                                ? blob_step(row.digest, blob::PinStep{.pin = step.pin, .remove = true})
                                : blob_step(row.digest, blob::SettledPin{step.pin, step.ttl, step.hold}));
    }
    change.then.push_back({.key = cursor_key(name.name), .value = codec::encode(PinCursor{name.id, last})});
    if (last > cursor.forwarded) ASPEN_CO_CHECK(co_await write_if(cx, default_store, std::move(change)));
    // Revisions are trimmed whole, and only those that were read.
    ASPEN_TEST_ASSERT(rows.front().key.ends_with(coord::sortable(0)) && last <= outbox.revision);
    const kv::Op trim{.kind = kv::Op::Kind::erase_range,
                      .range = {.start = blob::outbox_key(0), .end = blob::outbox_key(last + 1)}};
    ASPEN_CO_CHECK(co_await write_if(cx, store, {.then = {trim}}));
  }
}

rt::Task<Result<>> end_holds(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                             module::StoreName name, module::SystemStore& store, std::vector<BlobPin> holds,
                             uint64_t revision) {
  const Bytes floor = coord::sortable(revision);
  const kv::Compare is_higher{.target = kv::Compare::Target::value,
                              .relation = kv::Compare::Relation::greater,
                              .key = blob::floor_key(),
                              .value = floor};
  kv::Transaction raise{.compares = {is_higher}};
  raise.otherwise = {{.key = blob::floor_key(), .value = floor}};
  ASPEN_CO_TRY(const kv::WriteReply raised, co_await store.write(cx, std::move(raise)));
  ASPEN_CO_TRY(const uint64_t empty_at,
               co_await forward_pins(cx, default_store, catalog, std::move(name), store));
  ASPEN_TEST_ASSERT(empty_at >= raised.revision);  // or a commit could still depend on a hold
  co_return co_await unpin_all(cx, default_store, holds);
}

bool PinSweeper::leads_default_store() const {
  node::Replica* own = host_.ground.node.replica();
  return own != nullptr && own->group().leads();
}

rt::Task<Result<>> PinSweeper::run(rt::Cx& cx) {
  uint64_t purged_at = 0;
  for (TimeNs due = cx.after(kHoldTime);;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kCheckPeriod)));
    const uint64_t catalog = host_.catalog.revision();
    Result<> done;
    if (!leads_default_store()) {
      purged_at = 0;
    } else if (catalog != purged_at) {
      if ((done = co_await purge_deleted(cx))) purged_at = catalog;
    }
    if (cx.now() >= due) {
      done = co_await sweep_holds(cx);
      due = cx.after(period_);
    }
    if (!done) log(LogLevel::debug, "the sweep of stores' pins is put off: {}", done.error().to_string());
  }
}

// A hold ends in the second scan that finds it. Followers scan too, in case they lead by then.
rt::Task<Result<>> PinSweeper::sweep_holds(rt::Cx& cx) {
  module::SystemStore& default_store = *host_.ground.context.store;
  const auto is_mine = [this](std::string_view store) {
    const auto row = host_.catalog.entries().find(std::string(store));
    if (row == host_.catalog.entries().end()) return leads_default_store();
    Replica* replica = host_.find(id_of(row->second));
    return replica != nullptr && replica->leads();
  };
  if (host_.catalog.mirror().rows().empty() || (host_.by_group().empty() && !leads_default_store()))
    co_return Result<>();

  std::set<BlobPin> found;
  std::map<std::string, std::vector<BlobPin>> old;
  uint64_t found_at = 0;
  DurationNs period = 0;
  PinPage page;
  do {
    ASPEN_CO_TRY(page, co_await read_pins(cx, default_store, page.next, true));
    found_at = std::max(found_at, page.revision);
    period += blob::kSweepPeriodPerPage * page.blobs / int64_t{blob::kPageEntriesMax};
    for (const BlobPin& pin : page.pins) {
      const auto [name, store] = crypto::split_store(pin.name);
      if (!blob::held_name(name) || found.size() >= kHoldsMax) continue;
      found.insert(pin);
      if (seen_.contains(pin) && is_mine(store) && !ASPEN_MUTANT("store-holds-stay"))
        old[std::string(store)].push_back(pin);
    }
  } while (!page.next.empty());
  period_ = std::clamp(period, kHoldTime, blob::kSweepPeriod);
  seen_ = std::move(found);
  const uint64_t revision = std::exchange(seen_at_, found_at);

  for (auto& [store, holds] : old) {
    std::optional<Row> row;
    ASPEN_CO_CHECK(co_await module::within(cx, kStepTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(row, co_await host_.catalog.find(task, store));
      co_return Result<>();
    }));
    if (!row) {
      ASPEN_CO_CHECK(co_await unpin_all(cx, default_store, holds));
    } else if (Replica* replica = host_.find(id_of(*row))) {
      replica->end_holds(std::move(holds), revision);
    }
  }
  co_return Result<>();
}

// Otherwise the next store of that name would read them.
rt::Task<Result<>> PinSweeper::erase_logs(rt::Cx& cx, std::set<std::string, std::less<>> stores,
                                          std::vector<kv::Compare> still_deleted) {
  eventlog::EventLogs& logs = host_.ground.node.modules().get<eventlog::EventLogs>();
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<eventlog::Info> page, co_await logs.list(cx, after));
    if (page.empty()) co_return Result<>();
    after = page.back().name;
    for (const eventlog::Info& log : page) {
      if (!stores.contains(crypto::split_store(log.name).store)) continue;
      ASPEN_CO_CHECK(co_await write_if(cx, *host_.ground.context.store, {.compares = still_deleted}));
      ASPEN_CO_CHECK(
          co_await module::within(cx, kStepTime, [&](rt::Cx& task) { return logs.erase(task, log.name); }));
    }
  }
}

rt::Task<Result<>> PinSweeper::purge_deleted(rt::Cx& cx) {
  module::SystemStore& default_store = *host_.ground.context.store;
  if (host_.catalog.mirror().rows().empty()) co_return Result<>();
  ASPEN_CO_TRY(const kv::RangeReply cursors,
               co_await module::read_span(cx, default_store,
                                          module::Span::prefix(module::Area::store_upkeep, {}), true));
  std::set<std::string, std::less<>> deleted;
  kv::Transaction finish;
  for (const kv::KeyRecord& row : cursors.entries) {
    if (row.key.starts_with(count_key({}))) continue;
    ASPEN_CO_TRY(const auto cursor, codec::decode<PinCursor>(row.record.value, "cursor of pins"));
    if (!cursor.deleted) continue;
    deleted.insert(row.key.substr(1));
    finish.compares.push_back(kv::mod_revision_is(row.key, row.record.mod_revision));
    finish.then.push_back({.kind = kv::Op::Kind::erase, .key = row.key});
    if (deleted.size() == kStoresMax) break;
  }
  if (deleted.empty()) co_return Result<>();
  PinPage page;
  do {
    ASPEN_CO_TRY(page, co_await read_pins(cx, default_store, page.next, false));
    std::erase_if(page.pins,
                  [&](const BlobPin& pin) { return !deleted.contains(crypto::split_store(pin.name).store); });
    ASPEN_CO_CHECK(co_await unpin_all(cx, default_store, page.pins, finish.compares));
  } while (!page.next.empty());
  ASPEN_CO_CHECK(co_await erase_logs(cx, deleted, finish.compares));
  ASPEN_CO_CHECK(co_await write_if(cx, default_store, std::move(finish)));
  co_return co_await purge_deleted(cx);
}

}  // namespace aspen::stores
