#include "core/modules/monitor/ageing_checks.h"

#include <fmt/ranges.h>

#include "core/module/usage.h"
#include "core/modules/revocation/expiry.h"

namespace aspen::monitor {
namespace {

using module::Diagnosis;
using revocation::roughly;

constexpr size_t kAgeingProblemsMax = 10;  // of one check

// The worst sample of each label value, among all nodes and named stores.
std::map<std::string, Sample> worst_of(const std::vector<Sample>& samples, const std::string& metric) {
  std::map<std::string, Sample> worst;
  for (const Sample& one : samples) {
    if (one.name != metric && one.name != "stores_" + metric) continue;
    Sample& known = worst.try_emplace(one.label_value, one).first->second;
    if (module::merge_series(metric, known.value, one.value) != known.value) known = one;
  }
  return worst;
}

std::string named(const char* noun, const std::string& name) {
  return name == module::kOtherSeries ? fmt::format("a {}", noun) : fmt::format("{} {}", noun, name);
}

Diagnosis diagnose_limits(const module::Schema& schema, const std::vector<Sample>& samples) {
  const auto used = worst_of(samples, "limit_used_percent");
  const auto fullest = worst_of(samples, "monitor_fullest_percent");
  Diagnosis found{"limits", ""};
  std::vector<std::string> parts;
  for (const module::Descriptor* one : schema.modules()) {
    for (const module::Limit& limit : one->limits) {
      const auto use = used.find(std::string(limit.name));
      if (use == used.end()) continue;
      const Sample& sample = use->second;
      if (sample.value > 0 || limit.name == "leases")
        parts.push_back(fmt::format("{} {}%", limit.name, sample.value));
      // These have checks of their own.
      if (limit.name == "disk" || limit.name == "quota_use" || limit.name == "object_capacity") continue;
      if (sample.value < kLimitWarningPercent) continue;
      std::string where = "on node " + sample.node.short_string();
      for (const auto& [object, of_object] : fullest) {
        if (object.starts_with(use->first + ' ') && of_object.value == sample.value)
          where = "by" + object.substr(limit.name.size());
      }
      found.problems.push_back(
          {false, fmt::format("{}% of the limit on {} is used {}", sample.value, limit.what, where),
           std::string(limit.remedy)});
    }
  }
  if (!parts.empty())
    found.summary =
        fmt::format("{}; {} others are under 1%", fmt::join(parts, ", "), used.size() - parts.size());
  return found;
}

Diagnosis diagnose_backlogs(const std::vector<Sample>& samples) {
  Diagnosis found{"backlogs", ""};
  DurationNs oldest = 0;
  for (const auto& [metric, noun] :
       {std::pair("queues_oldest_age_ns", "queue"), std::pair("jobs_oldest_age_ns", "job kind")}) {
    for (const auto& [name, sample] : worst_of(samples, metric)) {
      const auto age = static_cast<DurationNs>(sample.value);
      const std::string detail =
          fmt::format("the oldest work in {} has waited {}", named(noun, name), roughly(age));
      if (age > kBacklogAgeMax)
        found.problems.push_back({false, detail, "add workers, or remove work that nobody needs"});
      if (age >= oldest) found.summary = detail;
      oldest = std::max(oldest, age);
    }
  }
  return found;
}

Diagnosis diagnose_retention(const std::vector<Sample>& samples) {
  Diagnosis found{"retention", worst_of(samples, "jobs_succeeded_total").empty()
                                   ? ""
                                   : "results last for their whole retention"};
  for (const auto& [metric, what, option] :
       {std::tuple("jobs_results_kept_ns", "results", "object"),
        std::tuple("large_results_kept_ns", "results above 64 KiB", "blob")}) {
    for (const auto& [name, sample] : worst_of(samples, metric)) {
      found.problems.push_back(
          {false,
           fmt::format("{} of {} last only {}, less than their retention, for lack of space", what,
                       named("job kind", name), roughly(static_cast<DurationNs>(sample.value))),
           fmt::format("shorten `retention`, or enlarge the members' disks and `--{}-capacity`", option)});
    }
  }
  return found;
}

Diagnosis diagnose_client_tickets(const std::vector<Sample>& samples, WallNs now, WallNs own_expiry) {
  Diagnosis found{"client tickets", ""};
  for (const auto& [name, sample] : worst_of(samples, "net_client_ticket_expiry_timestamp_ns")) {
    const auto expiry = static_cast<WallNs>(sample.value);
    if (expiry == own_expiry || revocation::expiry_stage(expiry, now) == 0) continue;
    found.problems.push_back(
        {false,
         fmt::format("a connected client uses {}, which {}", name == module::kOtherSeries ? "a ticket" : name,
                     revocation::expiry_text(expiry, now)),
         "write a ticket that lasts longer to its program's @FILE, or restart the program with one, unless "
         "it "
         "ends before"});
  }
  return found;
}

}  // namespace

std::vector<Diagnosis> diagnose_ageing(const module::Schema& schema, const std::vector<Sample>& samples,
                                       WallNs now, WallNs own_expiry) {
  std::vector all{diagnose_limits(schema, samples), diagnose_backlogs(samples), diagnose_retention(samples),
                  diagnose_client_tickets(samples, now, own_expiry)};
  std::erase_if(all, [](const Diagnosis& one) { return one.summary.empty() && one.problems.empty(); });
  for (Diagnosis& one : all) {
    const size_t count = one.problems.size();
    if (count <= kAgeingProblemsMax) continue;
    one.problems.resize(kAgeingProblemsMax);
    one.problems.push_back(
        {false, fmt::format("there are {} more", count - kAgeingProblemsMax), "fix these first"});
  }
  return all;
}

}  // namespace aspen::monitor
