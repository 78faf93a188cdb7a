#include "core/kv/quota_commands.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/limits.h"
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
  return for_each_head(revision.rows(), revision.generation(), from, prefix_end(quota.prefix),
                       [&](BytesView key, const layout::RecordHead& record) -> Result<bool> {
                         if (rows == step.rows_max || (rows > 0 && bytes >= step.bytes_max)) {
                           quota.cursor = key;
                           return false;
                         }
                         ++rows;
                         bytes += key.size() + record.value_size;
                         quota.bytes += key.size() + record.value_size;
                         ++quota.keys;
                         return true;
                       });
}

// Likewise for the rows of the system keyspace, once the keys are counted.
Result<> charge_some(const Revision& revision, Quota& quota, Step step, const Extension* extension) {
  if (!quota.other || !quota.cursor.empty()) return {};
  OtherUse& use = *quota.other;
  size_t rows = 0, bytes = 0;
  Bytes from = std::exchange(use.cursor, {});
  const auto add = [&](BytesView key, const RecordView& record) -> Result<bool> {
    if (rows == step.rows_max || (rows > 0 && bytes >= step.bytes_max)) {
      use.cursor = key;
      return false;
    }
    ++rows;
    bytes += key.size() + record.value.size();
    for (const Charge& charge : extension->charges(key, record.value)) {
      if (std::ranges::none_of(charge.names, [&](BytesView name) { return name.starts_with(quota.prefix); }))
        continue;
      use.kinds.at(std::to_underlying(charge.kind)).bytes += charge.bytes;
      use.kinds.at(std::to_underlying(charge.kind)).objects += charge.objects;
    }
    return true;
  };
  if (extension != nullptr && !from.empty()) {
    for (const Bytes& start : extension->charged_prefixes(quota.prefix)) {
      const Bytes end = prefix_end(start);
      if (from >= end) continue;
      ASPEN_CHECK(for_each_record(revision.rows(), {revision.generation().number, Keyspace::system},
                                  std::max(from, start), end, add));
      if (!use.cursor.empty()) return {};
      from = end;
    }
  }
  use.at_start = quota.total_bytes();
  return {};
}

}  // namespace

Result<uint64_t> set_quota(Revision& revision, Quotas& quotas, const Command& command,
                           const Extension* extension) {
  const bool known = quotas.contains(command.prefix);
  if (!known && quotas.size() >= limits::kQuotasMax) {
    return revision.refuse(Code::LIMIT_EXCEEDED, "there are {} quotas; at most {}", quotas.size(),
                           limits::kQuotasMax);
  }
  Quota quota = known ? quotas.find(command.prefix) : Quota{command.prefix};
  quota.bytes_max = command.bytes_max;
  quota.keys_max = command.keys_max;
  if (!command.covers_all) quota.other.reset();
  if (command.covers_all && !quota.other) quota.other = OtherUse{.cursor = Bytes(1, '\0')};
  const Step step = command.rows_max == 0 ? Step() : some(command.rows_max);
  if (!known && quota.bounded()) ASPEN_CHECK(count_some(revision, quota, step));
  if (quota.bounded()) ASPEN_CHECK(charge_some(revision, quota, step, extension));
  quotas.set(quota);
  return quota.bytes;
}

Result<uint64_t> step_quotas(Revision& revision, Quotas& quotas, uint64_t rows_max,
                             const Extension* extension) {
  if (!quotas.counting().empty()) {
    Quota quota = quotas.find(*quotas.counting().begin());
    if (!quota.cursor.empty()) ASPEN_CHECK(count_some(revision, quota, some(rows_max)));
    ASPEN_CHECK(charge_some(revision, quota, some(rows_max), extension));
    if (ASPEN_MUTANT("kv-quota-step-misses-one") && quota.keys > 0) --quota.keys;
    quotas.set(quota);
  }
  return quotas.counting().size();
}

}  // namespace aspen::kv
