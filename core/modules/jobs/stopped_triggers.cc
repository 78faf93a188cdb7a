// Reports the schedules and hooks that a revocation has stopped, to `aspen doctor` and as a metric.
#include "core/module/belongings.h"
#include "core/module/tasks.h"
#include "core/module/wiring.h"
#include "core/modules/jobs/hooks.h"

namespace aspen::jobs {
namespace {

constexpr size_t kStoppedNamedMax = 10;
constexpr size_t kStoppedCountedMax = 1000;

class StoppedTriggers final : public module::Module {
 public:
  StoppedTriggers(const module::Context& context, module::Host& node) : context_(context), node_(node) {}

  module::Counters status() const override { return {}; }

  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override {
    module::Counters gauges;
    if (node_.replica() == nullptr) co_return gauges;
    const std::vector<Bytes> stopped = co_await list(cx, patience, true);
    gauges["stopped"] = stopped.size();
    co_return gauges;
  }

  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override {
    module::Diagnosis found{"triggers", ""};
    const std::vector<Bytes> stopped = co_await list(cx, patience, false);
    for (const Bytes& key : std::span(stopped).first(std::min(stopped.size(), kStoppedNamedMax))) {
      const char* what = key.front() == static_cast<char>(module::Area::job_hook) ? "hook" : "schedule";
      found.problems.push_back(
          {false,
           fmt::format("the {} {} of job kind {} is stopped, because its ticket was revoked", what,
                       name_in(key), kind_in(key)),
           fmt::format("resume it with `aspen {0} set`, or run `aspen {0} remove`", what)});
    }
    if (stopped.size() > kStoppedNamedMax)
      found.problems.push_back(
          {false, "more schedules or hooks are stopped", "run `aspen ticket belongings`"});
    co_return std::vector<module::Diagnosis>(found.problems.empty() ? 0 : 1, found);
  }

 private:
  // Their keys, as far as they can be read in time. Unless it reads the `local` replica, it needs `admin`.
  rt::Task<std::vector<Bytes>> list(rt::Cx& cx, DurationNs patience, bool local) {
    std::vector<Bytes> stopped;
    const auto scan_both = [&](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await scan(task, module::Area::job_hook, local, stopped));
      co_return co_await scan(task, module::Area::job_schedule, local, stopped);
    };
    if (patience > 0 && authors().revocation_count() > 0)
      std::ignore = co_await module::within(cx, patience, scan_both);
    co_return stopped;
  }

  rt::Task<Result<>> scan(rt::Cx& cx, module::Area area, bool local, std::vector<Bytes>& stopped) {
    const Bytes first = module::author_key(module::system_key(area, {}));
    for (kv::RangeRequest rest{first, prefix_end(first)}; rest.start < rest.end;) {
      auto reading = local ? context_.store->range_local(cx, rest) : context_.store->range(cx, rest);
      ASPEN_CO_TRY(const kv::RangeReply page, co_await std::move(reading));
      for (const kv::KeyRecord& row : page.entries) {
        if (stopped.size() >= kStoppedCountedMax) co_return Result<>();
        ASPEN_CO_TRY(const auto author, codec::decode<module::AuthorRow>(row.record.value, "author"));
        if (authors().is_revoked(author)) stopped.push_back(row.key.substr(1));
      }
      rest.start = page.more ? page.continuation : rest.end;
    }
    co_return Result<>();
  }

  const module::Authors& authors() { return node_.modules().get<module::Authors>(); }

  const module::Context context_;
  module::Host& node_;
};

constexpr module::Metric kTriggersMetrics[] = {
    {"triggers_stopped",
     "Schedules and hooks whose ticket was revoked, up to 1,000. Every member reports the same ones."},
};

module::Made make_triggers_module(const module::Wiring& wiring) {
  return std::make_unique<StoppedTriggers>(wiring.context, wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kTriggersModule{
    .name = "triggers", .make = make_triggers_module, .metrics = kTriggersMetrics, .per_store = true};

}  // namespace aspen::jobs
