#include "core/modules/monitor/store_check.h"

#include "core/kv_service/router.h"
#include "core/module/module_set.h"
#include "core/modules/copies/unavailable.h"
#include "core/modules/reports/reports.h"
#include "core/modules/stores/catalog.h"
#include "core/modules/stores/visit.h"
#include "core/rt/timeout.h"

namespace aspen::monitor {
namespace {

using Problem = module::Diagnosis::Problem;

std::set<std::string> stores_without_quorum(const Survey& survey) {
  std::set<std::string> names;
  if (!survey.copies || !*survey.copies) return names;
  for (const module::Shortfall& one : **survey.copies) {
    if (copies::plain_kind(one.kind) != "store") continue;
    for (const auto& store : (one.kind == "store" ? one.lost : one.lacking).named) names.insert(store.name);
  }
  return names;
}

// The worst come first.
void keep_first(std::vector<Problem>& problems, const char* more) {
  constexpr size_t kProblemsMax = 20;
  std::ranges::sort(problems, {}, [](const Problem& one) { return std::pair(!one.failure, one.detail); });
  const size_t count = problems.size();
  if (count <= kProblemsMax) return;
  problems.resize(kProblemsMax);
  problems.push_back({false, fmt::format(fmt::runtime(more), count - kProblemsMax), "fix these first"});
}

}  // namespace

rt::Task<StoreFindings> check_stores(rt::Cx& cx, stores::Stores& stores, const Survey& survey,
                                     DurationNs patience) {
  StoreFindings found;
  const auto all = co_await rt::timeout(cx, patience, [&](rt::Cx& task) { return stores.list(task); });
  if (!all || all->empty()) co_return found;

  const std::set<std::string> skipped = stores_without_quorum(survey);
  std::vector<std::string> names;
  std::vector<Problem> problems, unchecked;
  const auto add_unchecked = [&](const std::string& name, const std::string& why) {
    unchecked.push_back(
        {false, fmt::format("{} was not checked: {}", stores::title(name), why), "see `aspen health`"});
  };
  for (const stores::StoreInfo& store : *all)
    skipped.contains(store.name) ? add_unchecked(store.name, "it has no quorum")
                                 : names.push_back(store.name);

  const stores::Visit check = [&](rt::Cx& task, const std::string& name,
                                  const node::StoreClient& client) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(node::QuotaList list, co_await client.router->quotas(task));
    found.quotas[name] = std::move(list.quotas);
    for (const auto& one : client.modules->all()) {
      const std::vector<module::Diagnosis> diagnoses = co_await one->find_problems(task, patience);
      for (const module::Diagnosis& diagnosis : diagnoses) {
        for (const auto& [failure, detail, remedy] : diagnosis.problems) {
          problems.push_back({failure, fmt::format("in {}, {}", stores::title(name), detail),
                              fmt::format("with `--store {}`: {}", name, remedy)});
        }
      }
      ASPEN_CO_CHECK(task.checkpoint());
    }
    co_return Result<>();
  };
  const std::map<std::string, Error> failed =
      co_await stores::visit_stores(cx, stores, names, patience, check);
  for (const auto& [name, why] : failed) add_unchecked(name, why.message);

  keep_first(problems, "named stores have {} more problems");
  keep_first(unchecked, "{} more stores were not checked");
  std::ranges::move(unchecked, std::back_inserter(problems));
  found.diagnosis = {"stores", fmt::format("{} checked, and none has a problem", all->size()),
                     std::move(problems)};
  co_return found;
}

rt::Task<std::vector<std::string>> reports_in_stores(rt::Cx& cx, stores::Stores& stores, const Survey& survey,
                                                     DurationNs patience) {
  const auto all = co_await rt::timeout(cx, patience, [&](rt::Cx& task) { return stores.list(task); });
  if (!all) co_return std::vector<std::string>();
  const std::set<std::string> skipped = stores_without_quorum(survey);
  std::vector<std::string> names;
  for (const stores::StoreInfo& store : *all) {
    if (!skipped.contains(store.name)) names.push_back(store.name);
  }

  std::vector<Problem> problems;
  const stores::Visit check = [&](rt::Cx& task, const std::string& name,
                                  const node::StoreClient& client) -> rt::Task<Result<>> {
    const auto diagnoses = co_await client.modules->get<reports::Reports>().find_problems(task, patience);
    for (const module::Diagnosis& diagnosis : diagnoses) {
      for (const Problem& one : diagnosis.problems)
        problems.push_back({false, fmt::format("in {}, {}", stores::title(name), one.detail), ""});
    }
    co_return Result<>();
  };
  co_await stores::visit_stores(cx, stores, names, patience, check);
  keep_first(problems, "named stores have {} more problems");
  std::vector<std::string> details;
  std::ranges::transform(problems, std::back_inserter(details), &Problem::detail);
  co_return details;
}

}  // namespace aspen::monitor
