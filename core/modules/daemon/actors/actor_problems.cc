#include "core/modules/daemon/actors/actor_problems.h"

#include "core/modules/daemon/actors/dead_letters.h"

namespace aspen::daemon {
namespace {

constexpr size_t kActorProblemsMax = 20;
constexpr uint32_t kLettersCountedMax = 1000;

std::optional<module::Diagnosis::Problem> actor_problem(const Services& services, const ActorAlarm& alarm,
                                                        const ActorRow& row) {
  const auto unhosted = [&](const char* what, const std::string& kind) {
    return module::Diagnosis::Problem{
        false,
        fmt::format("{} has {} for the kind {:?}, which has no host", actor_label(alarm.name), what, kind),
        "start a program that registers the kind, or delete the actor"};
  };
  if (alarm.due <= services.node.executor.env().wall_now() &&
      !place_actor(services.mesh, {row.kind, alarm.name}))
    return unhosted("a timer or an output", row.kind);
  for (const ActorMessage& output : row.outputs) {
    if (output.effect == ActorEffect::tell &&
        !place_actor(services.mesh, ActorName::of(output.target, output.id)))
      return unhosted("a one-way call", output.target);
    if (output.problem.empty()) continue;
    return module::Diagnosis::Problem{
        false, fmt::format("a one-way call of {} waits: {:?}", actor_label(alarm.name), output.problem),
        "deploy hosts that have the method and the permission"};
  }
  for (const ActorMessage& timer : row.timers) {
    if (timer.problem.empty()) continue;
    if (!timer.id.empty()) {
      return module::Diagnosis::Problem{
          false, fmt::format("the timer {:?} waits: {:?}", timer.target, timer.problem),
          "deploy hosts that have the method, or cancel the timer"};
    }
    return module::Diagnosis::Problem{
        false, fmt::format("the timer {:?} fails: {:?}", timer.target, timer.problem),
        "its host's log has the stack trace; fix the method, or cancel the timer"};
  }
  return {};
}

rt::Task<Result<>> find_dead_letters(rt::Cx& cx, Services& services,
                                     std::vector<module::Diagnosis::Problem>& problems) {
  for (std::string after; problems.size() < kActorProblemsMax / 2;) {
    ASPEN_CO_TRY(const std::vector<ActorDeadLetter> page,
                 co_await list_dead_letters(cx, services, after, ""));
    if (page.empty()) break;
    const ActorDeadLetter& first = page.front();
    const auto count = std::ranges::count(page, first.kind, &ActorDeadLetter::kind);
    problems.push_back(
        {false,
         fmt::format("the actor kind {:?} has {}{} dead letter{}, such as {:?}", first.kind,
                     std::cmp_less(count, kPageRows) ? "" : "at least ", count, count == 1 ? "" : "s",
                     first.reason),
         fmt::format("`aspen actor dead {}` lists them; fix the cause, then retry or discard them",
                     first.kind)});
    after = first.kind + "0#0";  // the first name after KIND/
  }
  co_return Result<>();
}

// A workflow's call has a row from when it is issued until its reply is in the run's log.
rt::Task<Result<>> find_unhosted_calls(rt::Cx& cx, Services& services, Bytes prefix,
                                       std::vector<module::Diagnosis::Problem>& problems) {
  const Bytes area = module::system_key(module::Area::actor_call, {});
  const Bytes end = prefix_end(area + prefix);
  Bytes start = area + prefix;
  for (uint32_t kinds = 0; kinds < kPageRows && start < end && problems.size() < kActorProblemsMax; ++kinds) {
    const kv::RangeRequest first{.start = start, .end = end, .limit = 1, .keys_only = true};
    ASPEN_CO_TRY(const kv::RangeReply page, co_await services.node.store->range(cx, first));
    if (page.entries.empty()) break;
    if (kinds == 0) ASPEN_CO_CHECK(co_await services.mesh.sync(cx));
    const Bytes rest = page.entries[0].key.substr(area.size());
    const ActorName actor{rest.substr(0, rest.find('/')), rest.substr(0, rest.find('\0'))};
    start = prefix_end(area + actor.kind + '/');
    if (place_actor(services.mesh, actor)) continue;
    problems.push_back({false,
                        fmt::format("a workflow has called {}, and the kind {:?} has no host",
                                    actor_label(actor.name), actor.kind),
                        "start a program that registers the kind, or check its spelling"});
  }
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> find_actor_problems(rt::Cx& cx, Services& services,
                                       std::vector<module::Diagnosis::Problem>& problems) {
  ASPEN_CO_CHECK(co_await find_dead_letters(cx, services, problems));
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes, listable_prefixes(services.node.identity.membership));
  for (const Bytes& prefix : prefixes) {
    std::ignore =
        co_await find_unhosted_calls(cx, services, prefix, problems);  // `admin` alone may not read them
    const Bytes start = module::system_key(module::Area::actor_alarm, prefix);
    const kv::RangeRequest range{
        .start = start, .end = prefix_end(start), .limit = kPageRows, .keys_only = true};
    ASPEN_CO_TRY(const kv::RangeReply page, co_await services.node.store->range(cx, range));
    if (!page.entries.empty()) ASPEN_CO_CHECK(co_await services.mesh.sync(cx));
    for (const kv::KeyRecord& entry : page.entries) {
      const std::optional<ActorAlarm> alarm = parse_actor_alarm(entry.key);
      if (!alarm || problems.size() >= kActorProblemsMax) continue;
      const Bytes key = module::system_key(module::Area::actor, alarm->name);
      ASPEN_CO_TRY(const kv::GetReply got, co_await services.node.store->get(cx, {key}));
      const Result<StoredActor> stored = parse_actor(alarm->name, got.record.value_or(kv::Record{}));
      if (!stored) continue;
      if (auto problem = actor_problem(services, *alarm, stored->row))
        problems.push_back(std::move(*problem));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> count_actor_problems(rt::Cx& cx, Services& services, module::Counters& gauges) {
  module::SystemStore& store = *services.node.store;
  const auto first_keys = [&](module::Area area, uint32_t count) {
    const Bytes start = module::system_key(area, {});
    return store.range_local(cx,
                             {.start = start, .end = prefix_end(start), .limit = count, .keys_only = true});
  };
  ASPEN_CO_TRY(const kv::RangeReply letters,
               co_await first_keys(module::Area::actor_letter, kLettersCountedMax));
  gauges["dead"] = letters.entries.size();
  ASPEN_CO_TRY(const kv::RangeReply alarms, co_await first_keys(module::Area::actor_alarm, kPageRows));
  uint64_t blocked = 0;
  for (const kv::KeyRecord& entry : alarms.entries) {
    const std::optional<ActorAlarm> alarm = parse_actor_alarm(entry.key);
    if (!alarm) continue;
    const Bytes key = module::system_key(module::Area::actor, alarm->name);
    const kv::RangeRequest own_row{key, key + '\0'};
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await store.range_local(cx, own_row));
    if (rows.entries.empty()) continue;
    const Result<StoredActor> stored = parse_actor(alarm->name, rows.entries[0].record);
    if (stored && actor_problem(services, *alarm, stored->row)) ++blocked;
  }
  gauges["blocked"] = blocked;
  co_return Result<>();
}

}  // namespace aspen::daemon
