// A set of partitions is the stores NAME-0, NAME-1 and so on. They are created from the last to the first, so
// the count is fixed by the first creation, and a set is complete once it has NAME-0. When the last one is
// deleted before the others, a row of the default store keeps the count.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/stores/catalog.h"

namespace aspen::stores {

struct PartitionCount {
  static constexpr uint64_t kKind = 9;
  uint32_t count = 0;
  uint64_t newest = 0;  // it holds while the set has a store with this id or a lower one

  static void fields(auto& self, auto& field) {
    field("count", self.count, {.min = 1, .max = kStoresMax});
    field("newest", self.newest, kIdBounds);
  }
};

// No store's name has a space.
inline Bytes count_key(std::string_view set) {
  return module::system_key(module::Area::store_upkeep, fmt::format(" {}", set));
}

// Adds what keeps the count of its set, if it has one, to the transaction that deletes a store.
rt::Task<Result<>> keep_partition_count(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                                        Entry deleted, kv::Transaction& change);

}  // namespace aspen::stores
