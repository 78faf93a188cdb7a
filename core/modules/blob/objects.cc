#include "core/modules/blob/objects.h"

#include "core/base/mutant.h"
#include "core/module/mirror.h"
#include "core/modules/blob/outside.h"
#include "core/modules/blob/reader.h"
#include "core/modules/reports/report.h"

namespace aspen::blob {
namespace {

constexpr size_t kObjectReaders = 3;
constexpr DurationNs kMoveLease = 600 * kSecond;    // renewed when half of it is left
constexpr DurationNs kUnusedTime = 10 * kSecond;    // before a delete
constexpr DurationNs kBackupMargin = 60 * kSecond;  // for the clock of a backup's machine
constexpr DurationNs kPassPauseMin = 5 * kSecond;
constexpr DurationNs kPassPauseMax = 86'400 * kSecond;
constexpr DurationNs kPassPausePerPart = 200 * kMillisecond;  // requests to object storage cost money

Bytes object_key(std::string_view location) {
  return module::system_key(module::Area::blob_object, location);
}

std::string part_location(const std::string& object, uint64_t part) {
  return fmt::format("{}.{}", object, part);
}

uint64_t part_count(uint64_t size, uint64_t chunk_bytes) {
  return (size + (kPartChunks * chunk_bytes) - 1) / (kPartChunks * chunk_bytes);
}

rt::Task<Result<>> write_rows(rt::Cx& cx, Parts& parts, kv::Transaction change) {
  co_return co_await module::within(cx, kStoreTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await parts.context.store->write(task, change));
    co_return Result<>();
  });
}

rt::Task<Result<>> use_until(rt::Cx& cx, Parts& parts, const Entry& entry, WallNs until) {
  const ObjectRow row{entry.digest, entry.size, entry.chunk_bytes, parts.context.identity.network, until};
  return write_rows(cx, parts, {.then = {{.key = object_key(entry.object), .value = codec::encode(row)}}});
}

Result<> check_lease(Parts& parts, WallNs until) {
  if (parts.wall_now() < until - (kMoveLease / 10)) return {};
  return fail(Code::UNAVAILABLE, "the move to outside storage stood still for too long; try again");
}

rt::Task<Result<Chunk>> verified_chunk(rt::Cx& cx, Parts& parts, const Entry& entry, const Layout& layout,
                                       size_t number) {
  ASPEN_CO_TRY(Bytes bytes,
               co_await read_object(cx, parts.rpc, entry, layout.offset(number), layout.length(number)));
  const auto check = [&]() -> Result<bool> { return layout.matches(number, bytes); };
  ASPEN_CO_TRY(const bool intact, co_await parts.hashing->run(cx, check));
  if (intact) co_return std::make_shared<Bytes>(std::move(bytes));
  co_return fail(Code::CORRUPT, "{} reads back with other bytes than were written; check that storage",
                 part_location(entry.object, number / kPartChunks));
}

// `until` is the end of the lease, which it renews.
rt::Task<Result<>> write_object(rt::Cx& cx, Parts& parts, const Entry& entry, WallNs& until) {
  ASPEN_CO_TRY(const Layout layout, co_await parts.catalog.layout(cx, entry));
  Reader reader(parts, entry, layout, true);
  for (size_t first = 0; first < layout.chunks(); first += kPartChunks) {
    ASPEN_CO_CHECK(check_lease(parts, until));
    if (until - parts.wall_now() < kMoveLease / 2)
      ASPEN_CO_CHECK(co_await use_until(cx, parts, entry, until = parts.wall_now() + kMoveLease));
    const size_t end = std::min(first + kPartChunks, layout.chunks());
    Bytes part;
    for (size_t number = first; number < end; ++number) {
      ASPEN_CO_TRY(const Chunk chunk, co_await reader.insist(cx, number, SIZE_MAX));
      part += *chunk;
    }
    ASPEN_CO_CHECK(
        co_await write_outside(cx, parts.rpc, part_location(entry.object, first / kPartChunks), part));
    for (size_t number = first; number < end && !ASPEN_MUTANT("blob-object-not-read-back"); ++number)
      ASPEN_CO_CHECK(co_await verified_chunk(cx, parts, entry, layout, number));
  }
  co_return Result<>();
}

// When the oldest backup began that names objects instead of copying them.
rt::Task<Result<WallNs>> oldest_backup(rt::Cx& cx, Parts& parts) {
  ASPEN_CO_TRY(const kv::RangeReply rows,
               co_await module::read_span(cx, *parts.context.store,
                                          module::Span::prefix(module::Area::report, {}), false));
  int64_t oldest_ms = INT64_MAX / kMillisecond;
  for (const kv::KeyRecord& row : rows.entries) {
    ASPEN_CO_TRY(const auto report, codec::decode<reports::Report>(row.record.value, "report"));
    if (report.keeps_since_ms > 0) oldest_ms = std::min(oldest_ms, report.keeps_since_ms);
  }
  co_return oldest_ms* kMillisecond;
}

}  // namespace

Entry read_through_members(Parts& parts, Entry entry) {
  if (entry.object.empty()) return entry;
  entry.holders.clear();
  for (const NodeId& node : parts.members.all()) {
    if (entry.holders.size() < kObjectReaders) entry.holders.insert(node);
  }
  entry.links.reset();
  entry.location = entry.object;
  return entry;
}

rt::Task<Result<Bytes>> read_object(rt::Cx& cx, rpc::Rpc& rpc, const Entry& entry, uint64_t offset,
                                    size_t length) {
  const uint64_t part_bytes = kPartChunks * entry.chunk_bytes;
  return read_outside(cx, rpc, part_location(entry.object, offset / part_bytes), offset % part_bytes, length);
}

rt::Task<Result<Entry>> move_outside(rt::Cx& cx, Parts& parts, MoveOutside request) {
  if (request.store.contains(':'))
    co_return fail(Code::INVALID_ARGUMENT, "a store's name cannot contain a colon");
  ASPEN_CO_CHECK(module::check_name("store name", request.store));
  ASPEN_CO_TRY(std::optional<Entry> entry,
               co_await parts.catalog.find(cx, request.digest, Catalog::From::quorum));
  if (!entry) co_return no_such_blob(request.digest);
  if (entry->object.starts_with(request.store + ':')) co_return *entry;
  entry = read_through_members(parts, *entry);
  entry->object =
      fmt::format("{}:{}{}-{:016x}", request.store, kObjectPrefix, request.digest, cx.env().random_u64());
  WallNs until = parts.wall_now() + kMoveLease;
  ASPEN_CO_CHECK(co_await use_until(cx, parts, *entry, until));
  if (const Result<> written = co_await write_object(cx, parts, *entry, until); !written) {
    (void)co_await use_until(cx, parts, *entry, parts.wall_now());
    co_return fail(written.error().code, "blob {} stays where it is: {}", request.digest,
                   written.error().message);
  }
  const auto name_object = [&](Entry& current) -> Result<bool> {
    ASPEN_CHECK(check_lease(parts, until));
    current.object = entry->object;
    current.replicas = 0;
    current.coding.reset();
    return true;
  };
  ASPEN_CO_TRY(const Entry moved, co_await parts.catalog.update(cx, request.digest, name_object));
  (void)co_await use_until(cx, parts, moved, 0);  // or the sweep does
  for (const NodeId& node : entry->nodes()) parts.members.tell(node, {request.digest, Chore::review});
  co_return moved;
}

rt::Task<Result<>> bring_back(rt::Cx& cx, Parts& parts, Keeper& keeper, std::string digest) {
  ASPEN_CO_TRY(const auto lock, co_await parts.files.lock(cx, digest));
  ASPEN_CO_TRY(const std::optional<Entry> entry,
               co_await parts.catalog.find(cx, digest, Catalog::From::quorum));
  if (!entry || entry->object.empty()) co_return Result<>();
  ASPEN_CO_TRY(const Layout layout, co_await parts.catalog.layout(cx, *entry));
  if (!parts.files.has(digest)) ASPEN_CO_CHECK(parts.files.check_space(layout.size));
  const auto fetch = [&](rt::Cx& task, size_t number) {
    return verified_chunk(task, parts, *entry, layout, number);
  };
  ASPEN_CO_CHECK(co_await parts.files.mend(cx, layout, fetch));
  const auto enlist = [&](Entry& current) -> Result<bool> {
    if (current.replicas == 0) current.replicas = kReplicasDefault;
    current.object.clear();
    ASPEN_CHECK(keeper.enlist(current));
    return true;
  };
  ASPEN_CO_CHECK(co_await parts.catalog.update(cx, digest, enlist));
  co_return Result<>();
}

rt::Task<Result<>> vacate(rt::Cx& cx, Parts& parts, Keeper& keeper, std::string digest) {
  ASPEN_CO_TRY(auto lock, co_await parts.files.lock(cx, digest));
  ASPEN_CO_TRY(const std::optional<Entry> entry,
               co_await parts.catalog.find(cx, digest, Catalog::From::quorum));
  if (!entry || entry->object.empty()) co_return Result<>();
  // A copy that the move did not know comes from a backup, which may have outlived the object.
  if (parts.files.has(digest) && !entry->holders.contains(parts.self())) {
    lock.reset();
    co_return co_await bring_back(cx, parts, keeper, digest);
  }
  for (const std::string& name : parts.files.names_of(digest)) parts.files.remove(name);
  ASPEN_CO_CHECK(co_await parts.files.settle(cx));
  ++parts.totals.dropped_copies;
  const auto unlist = [&](Entry& current) -> Result<bool> {
    current.holders.erase(parts.self());
    return true;
  };
  ASPEN_CO_CHECK(co_await parts.catalog.update(cx, digest, unlist));
  co_return Result<>();
}

struct ObjectSweeper::Pass {
  module::Shortfall troubles{"blob", "put the blob again, bring its object back, or unpin it"};
  std::map<std::string, std::string> failures = {};  // by store; such a store is not asked again
  int64_t parts = 0;
};

rt::Task<Result<>> ObjectSweeper::run(rt::Cx& cx) {
  for (DurationNs pause = kPassPauseMin;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.after(pause - kPassPauseMin), kPassPauseMin)));
    Pass pass;
    bool done = true;
    if (*keeper_.live_members().begin() == parts_.self()) done = (co_await sweep(cx, pass)).has_value();
    if (done) troubles_ = std::move(pass.troubles);
    const int64_t parts = done && pass.failures.empty() ? pass.parts : 0;
    pause = std::clamp(parts * kPassPausePerPart, kPassPauseMin, kPassPauseMax);
  }
}

rt::Task<Result<>> ObjectSweeper::sweep(rt::Cx& cx, Pass& pass) {
  for (kv::RangeRequest rest{object_key({}), prefix_end(object_key({})), kPageEntriesMax};;) {
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await parts_.context.store->range_local(cx, rest));
    for (const kv::KeyRecord& stored : rows.entries) {
      ASPEN_CO_TRY(ObjectRow row, codec::decode<ObjectRow>(stored.record.value, "row of an outside object"));
      const std::string location = stored.key.substr(1);
      ASPEN_CO_TRY(const std::string store, store_of(location));
      ASPEN_CO_TRY(const auto entry, co_await parts_.catalog.find(cx, row.digest, Catalog::From::quorum));
      if (!entry || entry->object != location) {
        if (pass.failures.contains(store)) continue;
        const Result<> released = co_await release(cx, stored, row);
        if (!released && is_transient(released.error())) pass.failures[store] = released.error().message;
        continue;
      }
      if (std::exchange(row.used_until, 0) != 0)
        ASPEN_CO_CHECK(
            co_await write_rows(cx, parts_, {.then = {{.key = stored.key, .value = codec::encode(row)}}}));
      if (!entry->pinned(parts_.wall_now())) continue;
      Result<> checked;
      if (!pass.failures.contains(store)) checked = co_await check(cx, pass, *entry);
      if (!checked) pass.failures[store] = checked.error().message;
      if (pass.failures.contains(store))
        pass.troubles.lacking.add(row.digest, "is out of reach: " + pass.failures.at(store));
    }
    if (!rows.more) co_return cx.checkpoint();
    rest.start = rows.continuation;
  }
}

rt::Task<Result<>> ObjectSweeper::check(rt::Cx& cx, Pass& pass, const Entry& entry) {
  const uint64_t part_bytes = kPartChunks * entry.chunk_bytes;
  for (uint64_t part = 0; part < part_count(entry.size, entry.chunk_bytes); ++part, ++pass.parts) {
    const std::string location = part_location(entry.object, part);
    ASPEN_CO_TRY(const std::optional<uint64_t> size, co_await stat_outside(cx, parts_.rpc, location));
    if (size == std::min(part_bytes, entry.size - (part * part_bytes))) continue;
    pass.troubles.lost.add(entry.digest, fmt::format("is in outside storage, where {} {}", location,
                                                     size ? "has the wrong size" : "is missing"));
    break;
  }
  co_return Result<>();
}

rt::Task<Result<>> ObjectSweeper::release(rt::Cx& cx, const kv::KeyRecord& stored, ObjectRow row) {
  kv::Transaction change{.compares = {kv::mod_revision_is(stored.key, stored.record.mod_revision)}};
  if (row.used_until == 0) {
    row.used_until = parts_.wall_now();
    change.then = {{.key = stored.key, .value = codec::encode(row)}};
    co_return co_await write_rows(cx, parts_, std::move(change));
  }
  if (parts_.wall_now() < row.used_until + kUnusedTime) co_return Result<>();
  ASPEN_CO_TRY(const WallNs oldest, co_await oldest_backup(cx, parts_));
  if (oldest < row.used_until + kBackupMargin && !ASPEN_MUTANT("blob-object-deleted-under-backup"))
    co_return Result<>();
  // The sweep reads a replica, which may not show that a move has renewed its lease.
  ASPEN_CO_TRY(const kv::GetReply now, co_await parts_.context.store->get(cx, {stored.key}));
  if (!now.record || now.record->mod_revision != stored.record.mod_revision) co_return Result<>();
  const bool is_own = row.network == parts_.context.identity.network;
  for (uint64_t part = 0; is_own && part < part_count(row.size, row.chunk_bytes); ++part)
    ASPEN_CO_CHECK(co_await delete_outside(cx, parts_.rpc, part_location(stored.key.substr(1), part)));
  change.then = {{.kind = kv::Op::Kind::erase, .key = stored.key}};
  co_return co_await write_rows(cx, parts_, std::move(change));
}

}  // namespace aspen::blob
