#include "core/modules/stores/metrics.h"

#include "core/kv_service/store_use.h"
#include "core/module/series.h"

namespace aspen::stores {
namespace {

// `key` has a label.
std::string leader_key(std::string_view module, const std::string& key, const std::string& store) {
  const size_t value = key.find('=') + 1;
  return fmt::format("{}_{}{}/{}", module, key.substr(0, value), store, key.substr(value));
}

// The exporter names only the first stores, so those at zero give their places to those with a problem.
void add_gauge(const std::string& key, const std::string& store, uint64_t value, module::Counters& into) {
  into[module::series(key, "store", value > 0 ? store : module::kOtherSeries)] += value;
}

rt::Task<Result<>> measure_store(rt::Cx& cx, Access& access, DurationNs patience, module::Counters& into) {
  const std::string& store = access.name().name;
  for (const auto& one : access.modules().all()) {
    for (const auto& [key, value] : one->status()) {
      if (key.contains('=')) into[leader_key(one->name(), key, store)] = value;
    }
    const module::Counters measured = co_await one->measure(cx, patience);
    for (const auto& [key, value] : measured) {
      if (key.contains('=')) {
        into[leader_key(one->name(), key, store)] = value;
      } else {
        add_gauge(fmt::format("{}_{}", one->name(), key), store, value, into);
      }
    }
  }
  co_return Result<>();
}

}  // namespace

void add_usage(Access& access, CountersByModule& into) {
  for (const auto& [module, counters] : access.modules().status()) {
    for (const auto& [key, value] : counters) {
      uint64_t& sum = into[module][key.contains('=') ? crypto::name_in_store(access.name().name, key) : key];
      const bool is_flag = module == "fleet" && (key == "cordoned" || key == "frozen");
      sum = is_flag ? std::max(sum, value) : sum + value;
    }
  }
}

void add_hooks(Host& host, CountersByModule& into) {
  constexpr const char* kHooks = "job_hooks";
  for (Replica* replica : host.all()) {
    if (replica->access() == nullptr) continue;
    for (const auto& one : replica->access()->modules().all()) {
      if (one->name() != std::string_view(kHooks)) continue;
      for (const auto& [key, value] : one->status()) {
        if (!key.contains('=')) into[kHooks][key] += value;
      }
    }
  }
}

void add_totals(Access& access, CountersByModule& into) {
  for (const auto& [module, counters] : access.modules().status()) {
    for (const auto& [key, value] : counters) {
      if (!key.contains('=') && key.ends_with("_total")) into[module][key] += value;
    }
  }
}

rt::Task<module::Counters> measure_led_stores(rt::Cx& cx, Host& host, DurationNs patience) {
  module::Counters all;
  std::multimap<uint64_t, std::string, std::greater<>> by_size;
  std::vector<rt::Join<>> tasks;
  for (Replica* replica : host.all()) {
    if (!replica->leads()) continue;
    Access& access = *replica->access();
    node::note_store_use(*access.replica(), access.name().name, all);
    by_size.emplace(node::objects_bytes(*access.replica()), access.name().name);
    tasks.push_back(access.client().operations->spawn(
        "measure store",
        [&access, &all, patience](rt::Cx& task) { return measure_store(task, access, patience, all); }));
  }
  // A sum over the smaller stores would look like one that is near its capacity.
  while (by_size.size() > module::kSeriesMax) by_size.erase(std::prev(by_size.end()));
  for (const auto& [bytes, store] : by_size) all[module::series("objects_bytes", "store", store)] = bytes;
  for (rt::Join<>& task : tasks) (void)co_await task.wait(cx);
  co_return all;
}

}  // namespace aspen::stores
