#include "core/modules/stores/partitions.h"

#include <charconv>
#include <ranges>

#include "core/modules/stores/stores.h"

namespace aspen::stores {
namespace {

using Partitions = std::map<uint32_t, uint64_t>;  // the id of each store, by its number

std::string partition_name(const std::string& name, uint32_t number) {
  return fmt::format("{}-{}", name, number);
}

Partitions partitions_among(const std::vector<StoreInfo>& stores, const std::string& name) {
  Partitions found;
  for (const StoreInfo& store : stores) {
    if (!store.name.starts_with(name + "-")) continue;
    uint32_t number = 0;
    const std::string_view digits = std::string_view(store.name).substr(name.size() + 1);
    (void)std::from_chars(digits.begin(), digits.end(), number);
    if (number < kStoresMax && store.name == partition_name(name, number)) found[number] = store.id;
  }
  return found;
}

// 0 if the row is of an earlier set, or there is none.
uint32_t kept_count(const std::optional<kv::Record>& row, const Partitions& found) {
  if (!row || found.empty()) return 0;
  const auto kept = codec::decode<PartitionCount>(row->value, "count").value_or(PartitionCount{});
  return std::ranges::min(found | std::views::values) <= kept.newest ? kept.count : 0;
}

rt::Task<Result<std::optional<kv::Record>>> read_count(rt::Cx& cx, module::SystemStore& store, Bytes key) {
  Result<kv::GetReply> got = co_await store.get(cx, {std::move(key)});
  // An older leader does not know the area.
  if (!got && got.error().code == Code::PERMISSION_DENIED) co_return std::nullopt;
  ASPEN_CO_CHECK(got);
  co_return std::move(got->record);
}

std::unexpected<Error> other_count(const std::string& name, uint32_t has, uint32_t wanted) {
  return std::unexpected(Error(
      Code::INVALID_ARGUMENT, Applied::NO,
      fmt::format(
          "{} has {} partitions, not {}; use that count, because another would move keys to other stores",
          quoted(name, kStoreNameBytesMax), has, wanted)));
}

}  // namespace

rt::Task<Result<>> keep_partition_count(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                                        Entry deleted, kv::Transaction& change) {
  const std::string set = deleted.name.substr(0, deleted.name.rfind('-'));
  ASPEN_CO_TRY(const std::vector<Row> rows, co_await catalog.list(cx));
  std::vector<StoreInfo> stores;
  for (const Row& row : rows) stores.emplace_back(row.name, id_of(row));
  Partitions found = partitions_among(stores, set);
  if (found.empty() || found.rbegin()->second != deleted.id) co_return Result<>();

  const Bytes key = count_key(set);
  ASPEN_CO_TRY(const std::optional<kv::Record> row, co_await read_count(cx, default_store, key));
  const bool is_kept = kept_count(row, found) > 0;
  const uint32_t count = found.extract(std::prev(found.end())).key() + 1;
  if (found.empty()) {
    if (row) change.then.push_back({.kind = kv::Op::Kind::erase, .key = key});
    co_return Result<>();
  }
  const auto [oldest, newest] = std::ranges::minmax(found | std::views::values);
  // It was added to a set that had fixed its count before.
  const bool is_stray = found.rbegin()->second == oldest && deleted.id > oldest;
  if (is_kept || is_stray) co_return Result<>();
  change.compares.push_back(kv::mod_revision_is(key, row ? row->mod_revision : 0));
  change.then.push_back({.key = key, .value = codec::encode(PartitionCount{count, newest})});
  co_return Result<>();
}

rt::Task<Result<>> Stores::check_partitions(rt::Cx& cx, std::string name, uint32_t count, bool create,
                                            uint32_t replicas) {
  if (count == 0 || count > kStoresMax)
    co_return fail(Code::INVALID_ARGUMENT, "the count of partitions is {}; 1 to {}", count, kStoresMax);
  ASPEN_CO_CHECK(check_store_name(name));
  ASPEN_CO_CHECK(check_store_name(partition_name(name, count - 1)));
  for (bool made_last = false;;) {
    ASPEN_CO_TRY(const std::vector<StoreInfo> stores, co_await list(cx));
    const Partitions found = partitions_among(stores, name);
    ASPEN_CO_TRY(const std::optional<kv::Record> kept,
                 co_await read_count(cx, default_store(), count_key(name)));
    const uint32_t has = found.empty() ? count : std::max(found.rbegin()->first + 1, kept_count(kept, found));
    // Another program made its own set while this call was creating the first store.
    if (made_last && found.contains(count - 1) &&
        std::ranges::min(found | std::views::values) < found.at(count - 1)) {
      ASPEN_CO_CHECK(co_await remove(cx, partition_name(name, count - 1)));
      made_last = false;
      continue;
    }
    if (has != count) co_return other_count(name, has, count);
    if (found.size() == count) co_return Result<>();
    uint32_t missing = count - 1;
    while (found.contains(missing)) --missing;
    if (!create || found.contains(0)) {
      co_return fail(Code::NOT_FOUND, "there is no {} that the ticket may use; {}",
                     title(partition_name(name, missing)),
                     found.contains(0) ? "if it was deleted, `aspen store create` makes an empty one"
                                       : "the option `create` makes the partitions");
    }
    if (stores.size() + count - found.size() > kStoresMax) {
      co_return fail(Code::LIMIT_EXCEEDED, "{} more partitions beside {} stores; at most {} stores",
                     count - found.size(), stores.size(), kStoresMax);
    }
    const Result<> made = co_await this->create(cx, partition_name(name, missing), replicas);
    if (!made && made.error().code != Code::ALREADY_EXISTS) co_return made;
    made_last = made && found.empty();
  }
}

}  // namespace aspen::stores
