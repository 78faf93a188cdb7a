// A set of partitions is the stores NAME-0, NAME-1 and so on. They are created from the last to the first, so
// the count is fixed by the first creation, and a set is complete once it has NAME-0.
#include <charconv>
#include <ranges>

#include "core/modules/stores/catalog.h"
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

std::unexpected<Error> other_count(const std::string& name, uint32_t has, uint32_t wanted) {
  return std::unexpected(Error(
      Code::INVALID_ARGUMENT, Applied::NO,
      fmt::format(
          "{} has {} partitions, not {}; use that count, because another would move keys to other stores",
          quoted(name, kStoreNameBytesMax), has, wanted)));
}

}  // namespace

rt::Task<Result<>> Stores::check_partitions(rt::Cx& cx, std::string name, uint32_t count, bool create,
                                            uint32_t replicas) {
  if (count == 0 || count > kStoresMax)
    co_return fail(Code::INVALID_ARGUMENT, "the count of partitions is {}; 1 to {}", count, kStoresMax);
  ASPEN_CO_CHECK(check_store_name(name));
  ASPEN_CO_CHECK(check_store_name(partition_name(name, count - 1)));
  for (bool made_last = false;;) {
    ASPEN_CO_TRY(const std::vector<StoreInfo> stores, co_await list(cx));
    const Partitions found = partitions_among(stores, name);
    const uint32_t has = found.empty() ? count : found.rbegin()->first + 1;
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
