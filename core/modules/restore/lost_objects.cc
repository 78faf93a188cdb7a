#include "core/modules/restore/lost_objects.h"

#include "core/base/log.h"
#include "core/crypto/store_name.h"
#include "core/kv_service/router.h"
#include "core/module/custodian.h"
#include "core/module/tasks.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/restore/object_restore.h"
#include "core/modules/stores/stores.h"

namespace aspen::restore {
namespace {

constexpr DurationNs kAnswerTime = 10 * kSecond;
constexpr size_t kAskedAtOnce = 64;

struct SavedObject {
  std::string kind;
  std::string name;
  raft::GroupId group = 0;

  bool is_store() const { return kind == "store"; }
};

std::vector<SavedObject> objects_of(const Source& source) {
  std::vector<SavedObject> objects;
  objects.reserve(source.stores.size() + source.logs.size());
  for (const auto& [name, entry] : source.stores) objects.push_back({"store", name, entry.group()});
  for (const auto& [name, entry] : source.logs) {
    const std::string store(crypto::split_store(name).store);
    if (store.empty() || source.stores.contains(store))
      objects.push_back({"log", name, eventlog::kFirstLogGroup + entry.id()});
  }
  return objects;
}

rt::Task<Result<>> read_from(rt::Cx& cx, module::ModuleSet& modules, SavedObject object) {
  if (!object.is_store()) {
    ASPEN_CO_CHECK(co_await modules.get<eventlog::EventLogs>().info(cx, object.name));
    co_return Result<>();
  }
  ASPEN_CO_TRY(const auto view, co_await modules.get<stores::Stores>().open(cx, object.name));
  if (view->ended) co_return std::unexpected(view->why);
  const auto read = [view](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await view->client.router->get(task, {.key = "any"}));
    co_return Result<>();
  };
  auto reading = view->client.operations->spawn("read restored store", read, cx.deadline());
  co_return (co_await reading.wait(cx)).result();
}

// Returns whether the object is to be restored again. No client has used it, so nothing is lost with it.
rt::Task<Result<bool>> delete_if_lost(rt::Cx& cx, const module::Context& context, module::Host& node,
                                      SavedObject object, bool all_answer) {
  replicas::Catalog catalog(context, object.is_store() ? module::Area::store : module::Area::event_log,
                            object.is_store() ? stores::decode_store : eventlog::decode_log);
  ASPEN_CO_TRY(const std::optional<replicas::Entry> entry, co_await catalog.find(cx, object.name));
  // An earlier attempt may have ended after the deletion, or after the reservation.
  if (!entry || entry->awaited) co_return !entry || entry->group != object.group;
  if (!entry->durable || all_answer) co_return false;
  module::ModuleSet& modules = node.modules();
  if (co_await module::within(cx, kAnswerTime,
                              [&](rt::Cx& task) { return read_from(task, modules, object); }))
    co_return false;
  ASPEN_CO_CHECK(cx.checkpoint());
  log(LogLevel::warn, "{} was lost with a member, and is restored again",
      module::object_title(object.kind, object.name));
  ASPEN_CO_CHECK(co_await module::within(cx, kStepTime, [&](rt::Cx& task) {
    return object.is_store() ? modules.get<stores::Stores>().remove(task, object.name)
                             : modules.get<eventlog::EventLogs>().erase(task, object.name);
  }));
  co_return true;
}

// All at once, because the lost member cannot be replaced while it has the only replica of any.
rt::Task<Result<std::vector<SavedObject>>> delete_lost(rt::Cx& cx, const module::Context& context,
                                                       module::Host& node, std::vector<SavedObject> left) {
  const bool all_answer = (co_await free_space(cx, context)).size() >= node.roster().members.size();
  Result<std::vector<SavedObject>> lost;
  rt::Region asking(cx);
  for (size_t i = 0; i < kAskedAtOnce; ++i) {
    asking.spawn("find lost objects", [&](rt::Cx& task) -> rt::Task<Result<>> {
      while (lost && !left.empty()) {
        const SavedObject object = left.back();
        left.pop_back();
        const Result<bool> is_lost = co_await delete_if_lost(task, context, node, object, all_answer);
        if (!is_lost) lost = std::unexpected(is_lost.error());
        if (lost && *is_lost) lost->push_back(object);
      }
      co_return Result<>();
    });
  }
  co_await asking.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return lost;
}

}  // namespace

rt::Task<Result<>> restore_lost_objects(rt::Cx& cx, const module::Context& context, module::Host& node,
                                        const Source& source) {
  for (bool again = true; std::exchange(again, false);) {
    ASPEN_CO_TRY(std::vector<SavedObject> lost, co_await delete_lost(cx, context, node, objects_of(source)));
    std::ranges::stable_partition(lost, &SavedObject::is_store);
    for (const SavedObject& object : lost) {
      if (again && lost.front().is_store() && !object.is_store()) break;  // a store may have brought it along
      ObjectRestore one(context, node, source.lane, object.kind, object.name, {});
      const Result<Restored> restored = co_await one.run(cx, node.options().restore_from);
      if (!restored && one.was_omitted()) continue;
      ASPEN_CO_CHECK(restored);
      again = true;
    }
  }
  co_return Result<>();
}

}  // namespace aspen::restore
