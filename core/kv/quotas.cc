#include "core/kv/quotas.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/kv/limits.h"
#include "core/kv/quota_limits.h"

namespace aspen::kv {
namespace {

Quota quota_of(const Bytes& prefix, const layout::QuotaRow& row) {
  return {prefix, row.bytes_max, row.keys_max, row.bytes, row.keys, row.cursor, row.other};
}

bool exceeds(uint64_t used, int64_t more, uint64_t max) {
  const bool grows = more > 0 || ASPEN_MUTANT("kv-quota-keeps-what-is-over");
  return grows && max != 0 && used + static_cast<uint64_t>(more) > max;
}

std::string excess(BytesView prefix, const char* what, uint64_t used, int64_t more, uint64_t max) {
  // The name is for people, the reply for a session's memory.
  constexpr size_t kShown = 256;
  return fmt::format("the quota of {} is {} {}: there are {}, and this would add {}", quoted(prefix, kShown),
                     max, what, used, more);
}

}  // namespace

uint64_t Quota::total_bytes() const {
  uint64_t total = bytes;
  for (const Use& kind : other.value_or(OtherUse()).kinds) total += kind.bytes;
  return total;
}

Result<> Quota::check_bytes(int64_t more, Refusal refusal) const {
  const uint64_t used = total_bytes();
  if (refusal == Refusal::never || !exceeds(used, more, bytes_max)) return {};
  if (!other) return fail(Code::QUOTA_EXCEEDED, "{}", excess(prefix, "bytes", used, more, bytes_max));
  const uint64_t reserve = limits::kQuotaReserveBytes + bytes_max / 4;
  if (refusal == Refusal::beyond_reserve &&
      !exceeds(used, more, std::max(bytes_max, other->at_start) + reserve))
    return {};
  return fail(Code::QUOTA_EXCEEDED,
              "{}; delete data or raise the quota (`aspen quota list` shows the use by kind)",
              excess(prefix, "bytes", used, more, bytes_max));
}

Result<Quotas> Quotas::load(const store::Reader& reader, uint32_t generation) {
  Quotas quotas;
  const Bytes prefix = layout::rows_prefix(generation, layout::RowKind::quota);
  std::unique_ptr<store::Iterator> it = reader.iterate_prefix(prefix);
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    ASPEN_TRY(layout::QuotaRow row, layout::decode_quota(it->value()));
    Bytes name(it->key().substr(prefix.size()));
    ++quotas.lengths_[name.size()];
    if (quota_of(name, row).counting()) quotas.counting_.insert(name);
    quotas.covering_all_ += row.other ? 1 : 0;
    quotas.rows_.emplace(std::move(name), std::move(row));
  }
  ASPEN_CHECK(it->status());
  if (quotas.size() <= limits::kQuotasMax) return quotas;
  return fail(Code::CORRUPT, "{} stored quotas; at most {}", quotas.size(), limits::kQuotasMax);
}

std::vector<Quota> Quotas::all() const {
  std::vector<Quota> quotas;
  for (const auto& [prefix, row] : rows_) {
    quotas.push_back(quota_of(prefix, row));
  }
  return quotas;
}

Quota Quotas::find(BytesView prefix) const {
  const auto& [name, row] = *rows_.find(prefix);
  return quota_of(name, row);
}

void Quotas::set(const Quota& quota) {
  changed_.insert(quota.prefix);
  if (const auto old = rows_.find(quota.prefix); old != rows_.end() && old->second.other) --covering_all_;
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
  row->second = {quota.bytes_max, quota.keys_max, quota.bytes, quota.keys, quota.cursor, quota.other};
  covering_all_ += quota.other ? 1 : 0;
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

void Quotas::count(BytesView key, const Charge& charge, int64_t sign, Growths& growths) const {
  for (const auto& [length, prefixes] : lengths_) {
    std::optional<BytesView> last;
    for (const BytesView name : charge.names) {
      if (length > name.size() || std::exchange(last, name.substr(0, length)) == name.substr(0, length))
        continue;
      const auto row = rows_.find(*last);
      if (row == rows_.end() || !row->second.other) continue;
      const Bytes& cursor = row->second.other->cursor;
      if (!cursor.empty() && key >= cursor && !ASPEN_MUTANT("kv-quota-charges-before-its-step")) continue;
      Growth& sum = growths[row->first];
      Use& kind = sum.kinds.at(std::to_underlying(charge.kind));
      kind.bytes += static_cast<uint64_t>(sign) * charge.bytes;
      kind.objects += static_cast<uint64_t>(sign) * charge.objects;
      sum.by_refusal.at(std::to_underlying(charge.refusal)) += sign * static_cast<int64_t>(charge.bytes);
    }
  }
}

std::vector<Quota> Quotas::over(BytesView name) const {
  std::vector<Quota> quotas;
  for (const auto& [length, prefixes] : lengths_) {
    if (!cover_all() || length > name.size()) break;
    const auto row = rows_.find(name.substr(0, length));
    if (row != rows_.end() && row->second.other && row->second.bytes_max != 0 &&
        !counting_.contains(row->first))
      quotas.push_back(quota_of(row->first, row->second));
  }
  return quotas;
}

std::optional<std::string> Quotas::refusal(const Growths& growths) const {
  for (const auto& [prefix, growth] : growths) {
    const Quota quota = find(prefix);
    if (quota.counting() && !ASPEN_MUTANT("kv-quota-refuses-while-counting")) continue;
    int64_t more = growth.bytes;
    Refusal refusal = growth.bytes > 0 || !quota.other ? Refusal::at_limit : growth.refusal;
    for (size_t i = 0; i < growth.by_refusal.size(); ++i) {
      more += growth.by_refusal[i];
      if (growth.by_refusal[i] > 0) refusal = std::max(refusal, static_cast<Refusal>(i));
    }
    if (Result<> fits = quota.check_bytes(more, refusal); !fits) return std::move(fits.error().message);
    if (exceeds(quota.keys, growth.keys, quota.keys_max))
      return excess(prefix, "keys", quota.keys, growth.keys, quota.keys_max);
  }
  return std::nullopt;
}

void Quotas::grow(const Growths& growths) {
  for (const auto& [prefix, growth] : growths) {
    layout::QuotaRow& row = rows_.find(prefix)->second;
    row.bytes += static_cast<uint64_t>(growth.bytes);
    row.keys += static_cast<uint64_t>(growth.keys);
    for (size_t i = 0; row.other && i < growth.kinds.size(); ++i) {
      row.other->kinds[i].bytes += growth.kinds[i].bytes;
      row.other->kinds[i].objects += growth.kinds[i].objects;
    }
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
