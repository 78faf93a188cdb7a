#include "core/lab/oracles/quota_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace aspen::lab {
namespace {

using Quotas = std::map<Bytes, kv::Quota>;
using Sizes = std::map<Bytes, uint64_t>;  // of keys with their values

bool sets_quota(const CommittedModel::Done& done) {
  return done.reply && done.command.kind == kv::Command::Kind::quota_set;
}

void carry_out(const kv::Command& command, Quotas& quotas) {
  kv::Quota& quota = quotas[command.prefix];
  quota.prefix = command.prefix;
  quota.bytes_max = command.bytes_max;
  quota.keys_max = command.keys_max;
  if (!quota.bounded()) quotas.erase(command.prefix);
}

void carry_out(const kv::ChangeSet& set, Sizes& sizes) {
  for (const kv::Event& event : set.events) {
    if (event.record) {
      sizes[event.key] = event.key.size() + event.record->value.size();
    } else {
      sizes.erase(event.key);
    }
  }
}

// Of the keys below its cursor, if it has one.
void count(const Sizes& sizes, kv::Quota& quota) {
  quota.bytes = quota.keys = 0;
  for (auto item = sizes.lower_bound(quota.prefix);
       item != sizes.end() && item->first.starts_with(quota.prefix); ++item) {
    if (quota.counting() && item->first >= quota.cursor) return;
    quota.bytes += item->second;
    ++quota.keys;
  }
}

std::string describe(const kv::Quota& quota) {
  return fmt::format("\"{}\": {} of {} keys, {} of {} bytes{}", quota.prefix, quota.keys, quota.keys_max,
                     quota.bytes, quota.bytes_max, quota.counting() ? " below " + quota.cursor : "");
}

}  // namespace

std::vector<kv::Quota> quotas_at(const CommittedModel& committed, uint64_t revision,
                                 const std::vector<kv::Quota>& told) {
  Quotas quotas;
  for (const CommittedModel::Done& done : committed.done()) {
    if (done.index <= revision && sets_quota(done)) carry_out(done.command, quotas);
  }
  Sizes sizes;
  for (const auto& [key, record] : committed.model().at(revision)) {
    sizes[key] = key.size() + record.value.size();
  }
  std::vector<kv::Quota> all;
  for (auto& [prefix, quota] : quotas) {
    auto is = std::ranges::find(told, prefix, &kv::Quota::prefix);
    if (is != told.end()) quota.cursor = is->cursor;
    count(sizes, quota);
    all.push_back(quota);
  }
  return all;
}

std::string compare_quotas(const std::vector<kv::Quota>& told, const std::vector<kv::Quota>& expected) {
  auto [is, must] = std::ranges::mismatch(told, expected);
  if (is == told.end() && must == expected.end()) return {};
  return fmt::format("{} where there is {}", is == told.end() ? "no more" : describe(*is),
                     must == expected.end() ? "no more" : describe(*must));
}

std::string check_growth(const std::map<uint64_t, kv::ChangeSet>& changes,
                         const std::vector<CommittedModel::Done>& done) {
  Quotas quotas;
  std::set<Bytes> counting;  // their prefixes
  Sizes sizes;
  auto set = changes.begin();
  // Up to an index that is not in.
  auto go_on = [&](uint64_t index) -> std::string {
    for (; set != changes.end() && set->first < index; ++set) {
      carry_out(set->second, sizes);
      for (auto& [prefix, quota] : quotas) {
        const kv::Quota before = quota;
        count(sizes, quota);
        if (counting.contains(prefix)) continue;
        const bool bytes =
            quota.bytes > before.bytes && quota.bytes_max != 0 && quota.bytes > quota.bytes_max;
        const bool keys = quota.keys > before.keys && quota.keys_max != 0 && quota.keys > quota.keys_max;
        if (bytes || keys) return fmt::format("revision {} grew {}", set->first, describe(quota));
      }
    }
    return {};
  };
  for (const CommittedModel::Done& one : done) {
    const bool counted =
        one.reply && one.command.kind == kv::Command::Kind::quota_step && one.reply->result == 0;
    if (!sets_quota(one) && !counted) continue;
    if (std::string wrong = go_on(one.index); !wrong.empty()) return wrong;
    if (counted) {
      counting.clear();
      continue;
    }
    const Bytes& prefix = one.command.prefix;
    const bool known = quotas.contains(prefix);
    carry_out(one.command, quotas);
    for (auto& [name, quota] : quotas) count(sizes, quota);
    const bool all = one.command.rows_max == 0 || !quotas.contains(prefix) ||
                     quotas.at(prefix).keys <= one.command.rows_max;
    if (!quotas.contains(prefix)) counting.erase(prefix);
    if (!known && !all) counting.insert(prefix);
  }
  return go_on(UINT64_MAX);
}

}  // namespace aspen::lab
