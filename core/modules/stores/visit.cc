#include "core/modules/stores/visit.h"

#include "core/kv_service/router.h"
#include "core/module/module_set.h"
#include "core/module/tasks.h"
#include "core/modules/stores/catalog.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kStoreAnswerTime = 3 * kSecond;  // longer than an election

rt::Task<Result<>> confirm_quorum(rt::Cx& cx, node::Router& router) {
  const Result<node::QuotaList> read = co_await router.quotas(cx);  // linearizable
  if (!read && read.error().code != Code::PERMISSION_DENIED) co_return std::unexpected(read.error());
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> visit_store(rt::Cx& cx, Stores& stores, std::string name, Visit visit) {
  ASPEN_CO_TRY(const std::shared_ptr<View> view, co_await stores.open(cx, name));
  if (view->ended) co_return std::unexpected(view->why);
  rt::Join<> visiting =
      view->client.operations->spawn("visit", [&](rt::Cx& task) { return visit(task, name, view->client); });
  const rt::Outcome<> outcome = co_await visiting.wait(cx);
  co_return view->ended ? std::unexpected(view->why) : outcome.result();
}

rt::Task<std::map<std::string, Error>> visit_stores(rt::Cx& cx, Stores& stores,
                                                    std::vector<std::string> names, DurationNs patience,
                                                    Visit visit) {
  const Visit if_it_answers = [&](rt::Cx& task, const std::string& name,
                                  const node::StoreClient& client) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await module::within(
        task, kStoreAnswerTime, [&](rt::Cx& inner) { return confirm_quorum(inner, *client.router); }));
    ASPEN_CO_CHECK(co_await visit(task, name, client));
    co_return task.checkpoint();
  };
  std::map<std::string, Error> failed;
  const auto attempt = [&](rt::Cx& task, std::string name) -> rt::Task<Result<>> {
    const Result<> visited = co_await module::within(
        task, patience, [&](rt::Cx& inner) { return visit_store(inner, stores, name, if_it_answers); });
    if (!visited && visited.error().code != Code::NOT_FOUND) failed.emplace(name, visited.error());
    co_return Result<>();
  };
  rt::Region region(cx);
  for (const std::string& name : names)
    region.spawn("visit store", [&attempt, &name](rt::Cx& task) { return attempt(task, name); });
  co_await region.close();
  co_return failed;
}

rt::Task<Result<std::vector<module::Belonging>>> belongings_in_stores(rt::Cx& cx, Stores& stores,
                                                                      std::string ticket_id,
                                                                      size_t count_max) {
  ASPEN_CO_TRY(const std::vector<StoreInfo> listed, co_await stores.list(cx));
  std::vector<std::string> names;
  std::ranges::transform(listed, std::back_inserter(names), &StoreInfo::name);
  std::map<std::string, std::vector<module::Belonging>> by_store;
  size_t count = 0;
  const Visit collect = [&](rt::Cx& task, const std::string& name,
                            const node::StoreClient& client) -> rt::Task<Result<>> {
    for (const auto& one : client.modules->all()) {
      auto* role = dynamic_cast<module::Belongings*>(one.get());
      if (role == nullptr || count >= count_max) continue;
      ASPEN_CO_TRY(std::vector<module::Belonging> found,
                   co_await role->made_by(task, ticket_id, count_max - count));
      found.resize(std::min(found.size(), count_max - count));
      count += found.size();
      for (module::Belonging& belonging : found) {
        belonging.name += " in " + title(name);
        by_store[name].push_back(std::move(belonging));
      }
    }
    co_return Result<>();
  };
  const DurationNs patience = (cx.deadline() - cx.now()) / 4 * 3;
  const std::map<std::string, Error> failed = co_await visit_stores(cx, stores, names, patience, collect);
  ASPEN_CO_CHECK(cx.checkpoint());
  std::vector<module::Belonging> all;
  for (auto& [name, found] : by_store) std::ranges::move(found, std::back_inserter(all));
  for (const auto& [name, why] : failed) all.push_back({"store", name, "not listed: " + why.message});
  co_return all;
}

}  // namespace aspen::stores
