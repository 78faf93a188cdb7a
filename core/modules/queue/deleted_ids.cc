#include "core/modules/queue/deleted_ids.h"

#include "core/base/crc32c.h"
#include "core/base/mutant.h"
#include "core/module/system_store.h"

namespace aspen::coord::queue {
namespace {

// No queue has the empty name.
Bytes deleted_ids_key(uint32_t name_hash) {
  return module::system_key(module::Area::queue, {}) + '\0' + sortable(name_hash % kDeletedIdsRows);
}

Result<DeletedIds> read_deleted_ids(Object& object, uint32_t name_hash) {
  ASPEN_TRY(const std::optional<Bytes> row, object.get(deleted_ids_key(name_hash)));
  return row ? codec::decode<DeletedIds>(*row, "deleted ids") : DeletedIds{};
}

}  // namespace

Result<uint64_t> last_deleted_id(Object& object) {
  const uint32_t name_hash = crc32c(object.name());
  ASPEN_TRY(const DeletedIds row, read_deleted_ids(object, name_hash));
  const auto found = std::ranges::find(row.entries, name_hash, &DeletedIds::Entry::name_hash);
  return found != row.entries.end() ? found->last_id : row.dropped_id_max;
}

Result<> record_deleted_id(Object& object, uint64_t last_id) {
  if (last_id == 0 || object.cluster_version() < kv::kClusterVersionOrderedRuns ||
      ASPEN_MUTANT("queue-reuses-ids"))
    return {};
  const uint32_t name_hash = crc32c(object.name());
  ASPEN_TRY(DeletedIds row, read_deleted_ids(object, name_hash));
  // Two names can have one hash.
  const auto found = std::ranges::find(row.entries, name_hash, &DeletedIds::Entry::name_hash);
  if (found != row.entries.end()) {
    last_id = std::max(last_id, found->last_id);
    row.entries.erase(found);
  } else {
    last_id = std::max(last_id, row.dropped_id_max);
  }
  if (row.entries.size() == kDeletedIdsPerRow) {
    row.dropped_id_max = std::max(row.dropped_id_max, row.entries.front().last_id);
    row.entries.erase(row.entries.begin());
  }
  row.entries.push_back({name_hash, last_id});
  // The row outlives the queue, so it does not count among the queue's bytes.
  return object.sibling({}).put(deleted_ids_key(name_hash), codec::encode(row));
}

}  // namespace aspen::coord::queue
