#include "core/kv/quota_commands.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/quota_limits.h"
#include "core/kv/range_read.h"

namespace aspen::kv {
namespace {

struct Step {
  size_t rows_max = SIZE_MAX;
  size_t bytes_max = SIZE_MAX;
};

Step some(uint64_t rows_max) {
  return {rows_max == 0 ? limits::kQuotaStepRows : std::min(rows_max, limits::kQuotaStepRows),
          limits::kQuotaStepBytes};
}

// From its cursor on, or from its first key.
Result<> count_some(const Revision& revision, Quota& quota, Step step) {
  const Bytes from = std::max(std::exchange(quota.cursor, {}), quota.prefix);
  size_t rows = 0, bytes = 0;
  return for_each_record(revision.rows(), revision.generation(), from, prefix_end(quota.prefix),
                         [&](BytesView key, const RecordView& record) -> Result<bool> {
                           if (rows == step.rows_max || (rows > 0 && bytes >= step.bytes_max)) {
                             quota.cursor = key;
                             return false;
                           }
                           ++rows;
                           bytes += key.size() + record.value.size();
                           quota.bytes += key.size() + record.value.size();
                           ++quota.keys;
                           return true;
                         });
}

}  // namespace

Result<uint64_t> set_quota(Revision& revision, Quotas& quotas, const Command& command) {
  const bool known = quotas.contains(command.prefix);
  if (!known && quotas.size() >= limits::kQuotasMax) {
    return revision.refuse(Code::LIMIT_EXCEEDED, "there are {} quotas; at most {}", quotas.size(),
                           limits::kQuotasMax);
  }
  Quota quota = known ? quotas.find(command.prefix) : Quota{command.prefix};
  quota.bytes_max = command.bytes_max;
  quota.keys_max = command.keys_max;
  if (!known && quota.bounded()) {
    ASPEN_CHECK(count_some(revision, quota, command.rows_max == 0 ? Step() : some(command.rows_max)));
  }
  quotas.set(quota);
  return quota.bytes;
}

Result<uint64_t> step_quotas(Revision& revision, Quotas& quotas, uint64_t rows_max) {
  if (!quotas.counting().empty()) {
    Quota quota = quotas.find(*quotas.counting().begin());
    ASPEN_CHECK(count_some(revision, quota, some(rows_max)));
    if (ASPEN_MUTANT("kv-quota-step-misses-one") && quota.keys > 0) --quota.keys;
    quotas.set(quota);
  }
  return quotas.counting().size();
}

}  // namespace aspen::kv
