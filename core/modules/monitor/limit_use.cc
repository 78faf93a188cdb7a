#include "core/modules/monitor/limit_use.h"

#include "core/module/mirror.h"
#include "core/module/tasks.h"
#include "core/module/usage.h"
#include "core/modules/monitor/limits.h"

namespace aspen::monitor {

rt::Task<module::Counters> count_limited_rows(rt::Cx& cx, const module::Schema& schema,
                                              module::SystemStore& store, DurationNs patience) {
  module::Counters use;
  (void)co_await module::within(cx, patience, [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (const module::Descriptor* one : schema.modules()) {
      for (const module::Limit& limit : one->limits) {
        if (!limit.area) continue;
        ASPEN_CO_TRY(const kv::RangeReply rows,
                     co_await module::read_span(task, store, module::Span::prefix(*limit.area, {}), true));
        module::note_use(use, limit.name, rows.entries.size(), limit.value());
      }
    }
    co_return Result<>();
  });
  co_return use;
}

void gather_limit_use(const module::Schema& schema, std::map<std::string, module::Counters>& modules) {
  for (const module::Descriptor* one : schema.modules()) {
    module::Counters& counters = modules[one->name];
    for (const module::Limit& limit : one->limits) {
      if (const auto gauge = counters.find(std::string(limit.gauge)); gauge != counters.end())
        module::note_use(counters, limit.name, gauge->second, limit.value());
    }
  }
  const std::string label = module::series({}, module::kFullestLabel, {});
  module::Counters used, fullest;
  for (auto& [owner, counters] : modules) {
    std::erase_if(counters, [&](const auto& counter) {
      const auto& [key, percent] = counter;
      const size_t space = std::min(key.find(' '), key.size());
      if (!std::string_view(key).substr(space).starts_with(label)) return false;
      const std::string name =
          key.substr(0, space).substr(key.find(module::kLimitKey) + module::kLimitKey.size());
      const std::string object = key.substr(space + label.size());
      uint64_t& worst = used[module::series("used_percent", "limit", name)];
      worst = std::max(worst, percent);
      if (percent >= kLimitWarningPercent && !object.empty())
        fullest[module::series("fullest_percent", "object", name + ' ' + object)] = percent;
      return true;
    });
  }
  modules["limit"].merge(used);
  modules["monitor"].merge(fullest);
}

}  // namespace aspen::monitor
