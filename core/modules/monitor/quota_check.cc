#include "core/modules/monitor/quota_check.h"

#include "core/base/utf8.h"
#include "core/module/series.h"

namespace aspen::monitor {
namespace {

using Problems = std::vector<module::Diagnosis::Problem>;

constexpr size_t kQuotaProblemsMax = 20;  // of each sort

bool is_nearly_full(uint64_t used, uint64_t most) {
  return most != 0 && used >= most - (most / 5);
}

std::string shown(std::string_view name) {
  return aspen::quoted(name, module::kNameBytesMax);
}

std::string quota_title(const Bytes& prefix, const std::string& store = "") {
  constexpr size_t kShownBytes = 80;
  return "the quota of " + aspen::quoted(prefix, kShownBytes) +
         (store.empty() ? "" : " in store " + shown(store));
}

// `store "a"`, or `stores "a", "b", "c" and 2 more`.
std::string stores_text(const std::vector<std::string>& stores) {
  constexpr size_t kNamedMax = 3;
  std::string text = stores.size() == 1 ? "store " : "stores ";
  for (size_t i = 0; i < std::min(stores.size(), kNamedMax); ++i)
    text += (i > 0 ? ", " : "") + shown(stores[i]);
  return stores.size() > kNamedMax ? fmt::format("{} and {} more", text, stores.size() - kNamedMax) : text;
}

std::string store_option(const std::string& store) {
  return store.empty() ? "" : " --store " + shown(store);
}

std::string set_command(const Bytes& prefix, const std::string& store) {
  return fmt::format("`aspen quota set {} --bytes SIZE --covers all{}`", shown(prefix), store_option(store));
}

// Whether `other`, in another store, is about the team that has `prefix` and may use `store`. A quota on all
// of a store is not by the team's prefix, but the store's name begins with that.
bool is_of_team(const kv::Quota& other, const Bytes& prefix, const std::string& store) {
  return prefix.starts_with(other.prefix) ||
         (other.prefix.starts_with(prefix) && store.starts_with(other.prefix));
}

Problems find_full(const QuotasByStore& all) {
  Problems found;
  for (const auto& [store, quotas] : all) {
    for (const kv::Quota& quota : quotas) {
      for (const auto& [used, most, unit] : {std::tuple(quota.total_bytes(), quota.bytes_max, "bytes"),
                                             std::tuple(quota.keys, quota.keys_max, "keys")}) {
        if (!is_nearly_full(used, most)) continue;
        found.push_back(
            {false,
             fmt::format("{} has {} of {} {} in use", quota_title(quota.prefix, store), used, most, unit),
             fmt::format("delete data or raise the quota; `aspen quota list{}` shows the use by kind",
                         store_option(store))});
      }
    }
  }
  return found;
}

Problems find_keys_only(const QuotasByStore& all) {
  Problems found;
  for (const auto& [store, quotas] : all) {
    for (const kv::Quota& quota : quotas) {
      const auto covers_it = [&](const kv::Quota& one) {
        return one.other && quota.prefix.starts_with(one.prefix);
      };
      if (std::ranges::any_of(quotas, covers_it)) continue;
      found.push_back({false,
                       quota_title(quota.prefix, store) +
                           " counts only keys, not queues, collections, jobs, daemons, logs or blobs",
                       "set it again with " + set_command(quota.prefix, store)});
    }
  }
  return found;
}

// A ticket with a prefix may use the stores whose names begin with it.
Problems find_unlimited_stores(const QuotasByStore& all) {
  std::set<Bytes> teams;
  for (const auto& [store, quotas] : all) {
    for (const kv::Quota& quota : quotas) {
      if (store.empty() || !quota.prefix.empty()) teams.insert(quota.prefix);
    }
  }
  Problems found;
  for (const Bytes& prefix : teams) {
    std::vector<std::string> unlimited;
    for (auto one = all.lower_bound(prefix); one != all.end() && one->first.starts_with(prefix); ++one) {
      const auto limits_it = [&](const kv::Quota& quota) { return is_of_team(quota, prefix, one->first); };
      if (!one->first.empty() && std::ranges::none_of(one->second, limits_it))
        unlimited.push_back(one->first);
    }
    if (unlimited.empty()) continue;
    found.push_back({false,
                     fmt::format("{} leaves out {}, which a ticket with that prefix may fill",
                                 quota_title(prefix), stores_text(unlimited)),
                     fmt::format("run {}{}", set_command(prefix, unlimited.front()),
                                 unlimited.size() > 1 ? ", and the same for each other store" : "")});
  }
  return found;
}

// Blobs and logs count only in the default store.
Problems find_unlimited_blobs(const QuotasByStore& all) {
  Problems found;
  if (!all.contains("")) return found;
  std::map<Bytes, std::vector<std::string>> stores_by_prefix;
  for (const auto& [store, quotas] : all) {
    for (const kv::Quota& quota : quotas) {
      const auto limits_them = [&](const kv::Quota& one) {
        return one.other && is_of_team(one, quota.prefix, store);
      };
      if (!store.empty() && quota.other && std::ranges::none_of(all.at(""), limits_them))
        stores_by_prefix[quota.prefix].push_back(store);
    }
  }
  for (const auto& [prefix, stores] : stores_by_prefix) {
    const Bytes team = prefix.empty() ? stores.front().substr(0, stores.front().find('/') + 1) : prefix;
    found.push_back({false,
                     fmt::format("{} in {} leaves out blobs and logs, which count in the default store",
                                 quota_title(prefix), stores_text(stores)),
                     "in the default store, run " + set_command(team, "")});
  }
  return found;
}

}  // namespace

std::optional<module::Diagnosis> diagnose_quotas(const QuotasByStore& quotas) {
  size_t count = 0;
  for (const auto& [store, of_store] : quotas) count += of_store.size();
  if (count == 0) return std::nullopt;
  module::Diagnosis found{"quotas", fmt::format("{}, each with room", count)};
  size_t more = 0;
  for (const auto find : {find_keys_only, find_full, find_unlimited_stores, find_unlimited_blobs}) {
    const Problems problems = find(quotas);
    const size_t kept = std::min(problems.size(), kQuotaProblemsMax);
    std::ranges::copy(std::span(problems).first(kept), std::back_inserter(found.problems));
    more += problems.size() - kept;
  }
  if (more > 0)
    found.problems.push_back({false, fmt::format("quotas have {} more problems", more), "fix these first"});
  return found;
}

module::Diagnosis diagnose_object_capacity(const std::vector<Sample>& samples) {
  std::map<std::string, uint64_t> by_store;
  uint64_t most = UINT64_MAX;
  for (const Sample& sample : samples) {
    if (sample.name == "disk_object_capacity_bytes") most = std::min(most, sample.value);
    const bool named = sample.name == "stores_objects_bytes" && sample.label_value != module::kOtherSeries;
    if (named || sample.name == "disk_objects_bytes")
      by_store[sample.label_value] = std::max(by_store[sample.label_value], sample.value);
  }
  module::Diagnosis found{"object capacity", ""};
  for (const auto& [store, used] : by_store) {
    if (!is_nearly_full(used, most) || found.problems.size() == kQuotaProblemsMax) continue;
    found.problems.push_back(
        {false,
         fmt::format("queues, collections and jobs of {} have {} of {} bytes in use",
                     store.empty() ? "all teams" : stores_text({store}), used, most),
         fmt::format(
             "remove some, which `aspen object list{}` shows, or raise `--object-capacity` on all members",
             store_option(store))});
  }
  return found;
}

}  // namespace aspen::monitor
