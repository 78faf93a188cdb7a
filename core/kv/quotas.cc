#include "core/kv/quotas.h"

#include <tuple>

#include "core/base/limits.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::kv {

Result<Quotas> Quotas::load(const store::Reader& reader, uint32_t generation) {
  Quotas quotas;
  const Bytes prefix = layout::rows_prefix(generation, layout::RowKind::quota);
  std::unique_ptr<store::Iterator> it = reader.iterate();
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    ASPEN_TRY(layout::QuotaRow row, layout::decode_quota(it->value()));
    Bytes name(it->key().substr(prefix.size()));
    ++quotas.lengths_[name.size()];
    if (!row.cursor.empty()) quotas.counting_.insert(name);
    quotas.rows_.emplace(std::move(name), std::move(row));
  }
  ASPEN_CHECK(it->status());
  if (quotas.size() <= limits::kQuotasMax) return quotas;
  return fail(Code::CORRUPT, "{} stored quotas; at most {}", quotas.size(), limits::kQuotasMax);
}

std::vector<Quota> Quotas::all() const {
  std::vector<Quota> quotas;
  for (const auto& [prefix, row] : rows_) {
    quotas.push_back({prefix, row.bytes_max, row.keys_max, row.bytes, row.keys, row.cursor});
  }
  return quotas;
}

Quota Quotas::find(BytesView prefix) const {
  const auto& [name, row] = *rows_.find(prefix);
  return {name, row.bytes_max, row.keys_max, row.bytes, row.keys, row.cursor};
}

void Quotas::set(const Quota& quota) {
  changed_.insert(quota.prefix);
  if (quota.bounded() && quota.counting()) {
    counting_.insert(quota.prefix);
  } else {
    counting_.erase(quota.prefix);
  }
  if (!quota.bounded()) {
    if (rows_.erase(quota.prefix) == 0) return;
    auto length = lengths_.find(quota.prefix.size());
    if (--length->second == 0) lengths_.erase(length);
    return;
  }
  auto [row, added] = rows_.try_emplace(quota.prefix);
  if (added) ++lengths_[quota.prefix.size()];
  row->second = {quota.bytes_max, quota.keys_max, quota.bytes, quota.keys, quota.cursor};
}

void Quotas::count(BytesView key, Growth growth, Growths& growths) const {
  for (const auto& [length, prefixes] : lengths_) {
    if (length > key.size()) return;
    auto row = rows_.find(key.substr(0, length));
    if (row == rows_.end()) continue;
    const Bytes& cursor = row->second.cursor;
    if (!cursor.empty() && key >= cursor && !ASPEN_MUTANT("kv-quota-counts-before-its-step")) continue;
    Growth& sum = growths[row->first];
    sum.bytes += growth.bytes;
    sum.keys += growth.keys;
    if (ASPEN_MUTANT("kv-quota-outermost-only")) return;
  }
}

std::optional<std::string> Quotas::refusal(const Growths& growths) const {
  for (const auto& [prefix, growth] : growths) {
    const layout::QuotaRow& row = rows_.find(prefix)->second;
    if (!row.cursor.empty() && !ASPEN_MUTANT("kv-quota-refuses-while-counting")) continue;
    for (const auto& [what, used, more, max] : {std::tuple("bytes", row.bytes, growth.bytes, row.bytes_max),
                                                std::tuple("keys", row.keys, growth.keys, row.keys_max)}) {
      const bool grows = more > 0 || ASPEN_MUTANT("kv-quota-keeps-what-is-over");
      if (!grows || max == 0 || used + static_cast<uint64_t>(more) <= max) continue;
      // The name is for people, the reply for a session's memory.
      constexpr size_t kShown = 256;
      return fmt::format("the quota of {} is {} {}: there are {}, and this would add {}",
                         quoted(prefix, kShown), max, what, used, more);
    }
  }
  return std::nullopt;
}

void Quotas::grow(const Growths& growths) {
  for (const auto& [prefix, growth] : growths) {
    layout::QuotaRow& row = rows_.find(prefix)->second;
    row.bytes += static_cast<uint64_t>(growth.bytes);
    row.keys += static_cast<uint64_t>(growth.keys);
    if (!ASPEN_MUTANT("kv-quota-usage-not-stored")) changed_.insert(prefix);
  }
}

void Quotas::write_changed(uint32_t generation, store::Batch& batch) {
  for (const Bytes& prefix : changed_) {
    auto row = rows_.find(prefix);
    if (row == rows_.end()) {
      batch.erase(layout::quota_key(generation, prefix));
    } else {
      batch.put(layout::quota_key(generation, prefix), encode(row->second));
    }
  }
  changed_.clear();
}

}  // namespace aspen::kv
