#include "core/modules/jobs/board/active_ids.h"

namespace aspen::coord::board {

Result<uint64_t> ActiveIds::claim_active_id(const JobRow& job) {
  if (job.extra_bytes == 0 || !tables_.ends_runs()) return 0;
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(tables_.key(Table::active_id, sortable(job.id))));
  if (!id) return 0;
  ASPEN_TRY(const std::optional<Bytes> holder, object_.get(tables_.key(Table::active, *id)));
  if (holder) return from_sortable(*holder);
  ASPEN_CHECK(object_.put(tables_.key(Table::active, *id), sortable(job.id)));
  return 0;
}

Result<> ActiveIds::release_active_id(const JobRow& job) {
  if (job.extra_bytes == 0 || !tables_.ends_runs()) return {};
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(tables_.key(Table::active_id, sortable(job.id))));
  return id ? object_.erase(tables_.key(Table::active, *id)) : Result<>();
}

}  // namespace aspen::coord::board
