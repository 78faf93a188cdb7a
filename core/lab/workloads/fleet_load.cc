#include "core/lab/workloads/fleet_load.h"

#include "core/modules/admin/admin.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/fleet/group_spec.h"
#include "core/modules/fleet/operator.h"

namespace aspen::lab {
namespace {

using daemon::Daemons;
using daemon::Fleet;

constexpr const char* kFleetKind = "list";
constexpr std::array kSupervisors{"one_for_one", "one_for_all", "rest_for_one"};
constexpr std::array kRelated{"target", "monitor", "trapper"};
constexpr DurationNs kFleetQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kFleetRecoveryTime = 120 * kSecond;

// Also an error if the visited node has crashed.
template <typename T>
Result<> exists_now(const Visit& at, const Result<T>& result) {
  if (at.dead()) return fail(Code::SHUTDOWN, "the node has crashed");
  return result || result.error().code == Code::ALREADY_EXISTS ? Result<>() : std::unexpected(result.error());
}

bool has_event_once(const Bytes& state, const Bytes& event) {
  return state.contains(event) && state.find(event) == state.rfind(event);
}

}  // namespace

void FleetLoad::visit(Random& random) {
  start_programs();
  lab::visit(world_, cluster_, random, "fleet user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    constexpr std::array kActs{&FleetLoad::use_supervisor, &FleetLoad::use_supervisor, &FleetLoad::use_group,
                               &FleetLoad::use_group,      &FleetLoad::use_relations,  &FleetLoad::operate,
                               &FleetLoad::use_tree};
    const auto act = kActs.at(at.random.below(kActs.size()));
    co_return co_await (this->*act)(cx, at);
  });
}

void FleetLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    const auto body = std::bind_front(&FleetLoad::run_program, this);
    if (programs_[machine->index()].incarnation != machine->incarnation() &&
        lab::visit(world_, cluster_, *machine, Random(0), kNever, "fleet host", body))
      programs_[machine->index()] = {machine->incarnation()};
  }
}

rt::Task<Result<>> FleetLoad::run_program(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_kind(cx, kFleetKind));
  for (;;) {
    ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
    if (at.dead() || batch.empty()) co_return Result<>();
    auto& objects = programs_[at.machine->index()].objects;
    for (const daemon::Work& work : batch) {
      const Bytes state = objects.try_emplace(work.instance, work.name, "").first->second.second += work.data;
      if (work.kind == daemon::WorkKind::destroy) objects.erase(work.instance);
      work.data == "!" ? daemons.fail(registration, work.id, "injected")
                       : daemons.answer(registration, work.id, state);
    }
  }
}

rt::Task<Result<>> FleetLoad::send_event(rt::Cx& cx, Visit at, std::string name) {
  const Bytes event = fmt::format("<{}>", ++last_event_);
  ASPEN_CO_CHECK(exists_now(at, co_await at.engine->modules().get<Daemons>().call(name, event)(cx)));
  acknowledged_[name].push_back(event);
  co_return Result<>();
}

rt::Task<Result<>> FleetLoad::use_supervisor(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  const std::string name = kSupervisors.at(at.random.below(kSupervisors.size()));
  const daemon::SupervisorOptions options{
      .strategy = name, .restarts_max = 1000, .backoff_max = 200 * kMillisecond};
  ASPEN_CO_CHECK(
      exists_now(at, co_await fleet.supervise(cx, name, {"0", "1", "2"}, {3, kFleetKind}, options)));
  const std::string child = fmt::format("{}/{}", name, at.random.below(3));
  ASPEN_CO_CHECK(co_await check_strategy(cx, at, name));
  ASPEN_CO_CHECK(co_await send_event(cx, at, child));
  if (at.random.chance(0.4)) {
    ASPEN_CO_CHECK(co_await fleet.kill(cx, child, "", 0));
  } else if (at.random.chance(0.5)) {
    std::ignore = co_await at.engine->modules().get<Daemons>().call(child, "!")(cx);
  }
  if (at.dead()) co_return Result<>();
  co_return co_await check_strategy(cx, at, name);
}

// Its inner supervisor gives up at the second restart.
rt::Task<Result<>> FleetLoad::use_tree(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  const std::string shutdown = fmt::format("shutdown_ns={}", 300 * kMillisecond);
  const daemon::SupervisorOptions options{
      .strategy = "one_for_all",
      .restarts_max = 1000,
      .backoff_max = 200 * kMillisecond,
      .settings = {shutdown, "strategy=rest_for_one restarts_max=1", "", shutdown}};
  const std::vector<std::string> names{"a", "in", "in/0", "in/1"},
      kinds{kFleetKind, "", kFleetKind, kFleetKind};
  ASPEN_CO_CHECK(exists_now(at, co_await fleet.supervise(cx, "tree", names, kinds, options)));
  ASPEN_CO_CHECK(co_await send_event(cx, at, at.random.chance(0.5) ? "tree/a" : "tree/in/1"));
  if (at.random.chance(0.5)) co_return co_await fleet.kill(cx, "tree/in/0", "", 0);
  const std::string child = at.random.chance(0.5) ? "extra" : "in/extra";
  if (at.random.chance(0.4)) co_return co_await fleet.remove_child(cx, "tree", child, 0);
  const std::vector<std::string> added(1, child), kind(1, kFleetKind);
  co_return exists_now(at, co_await fleet.add_children(cx, "tree", added, kind, {.settings = {shutdown}}));
}

rt::Task<Result<>> FleetLoad::check_strategy(rt::Cx& cx, Visit at, std::string name) {
  const auto group = co_await daemon::read_group(cx, at.engine->system_store(), name);
  ASPEN_CO_CHECK(exists_now(at, group));
  const std::vector<daemon::Stored>& children = group->members;
  const auto depends = [&](size_t sibling, size_t child) {
    return name == "one_for_all" || (name == "rest_for_one" && sibling > child);
  };
  for (size_t i = 0; i < children.size(); ++i) {
    const daemon::Exit& exit = children[i].record.exit;
    if (exit.kind == daemon::ExitKind::shutdown) {
      if (exit.count > 0 && !depends(i, 0))
        world_.violate("restarts follow the strategy", group->member_name(i) + " was shut down");
      continue;
    }
    Siblings& siblings = crashes_[{group->member_name(i), exit.count}];
    for (size_t j = 0; j < children.size(); ++j) {
      const uint64_t exits = children[j].record.exit.count;
      // An earlier sibling that runs may have been restarted already.
      if (!is_alive(children[i]) && is_alive(children[j]) && j > i && depends(j, i))
        siblings.emplace(j, exits);
      if (is_alive(children[i]) && siblings.contains(j) && siblings.at(j) == exits)
        world_.violate("restarts follow the strategy",
                       fmt::format("{} is back without child {}", group->member_name(i), j));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> FleetLoad::use_group(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  const bool replicas = at.random.chance(0.5);
  const std::string name = replicas ? "pool" : "warm";
  const auto create = replicas ? &Fleet::replica_group : &Fleet::standby_group;
  ASPEN_CO_CHECK(exists_now(at, co_await (fleet.*create)(cx, kFleetKind, name, 3, {})));
  if (at.random.chance(0.2))
    co_return exists_now(at,
                         co_await fleet.resize(cx, name, 2 + static_cast<uint32_t>(at.random.below(3)), 0));
  ASPEN_CO_CHECK(co_await send_event(cx, at, replicas ? "pool/0" : name));
  if (at.random.chance(0.7)) co_return co_await fleet.send(cx, name, "", "", module::Headers(), false, 0);
  if (replicas) co_return co_await at.engine->modules().get<Daemons>().stop_daemon(cx, "pool/1", 0);
  const std::vector<Bytes> inherited = acknowledged_[name];
  ASPEN_CO_CHECK(co_await fleet.fork_group(cx, name, "fork", 2, {}));
  if (!at.dead()) acknowledged_["fork/0"] = acknowledged_["fork/1"] = inherited;
  co_return Result<>();
}

rt::Task<Result<>> FleetLoad::use_relations(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  if (!related_) {
    for (const char* name : kRelated)
      ASPEN_CO_CHECK(
          exists_now(at, co_await at.engine->modules().get<Daemons>().spawn(cx, kFleetKind, name, {})));
    ASPEN_CO_CHECK(exists_now(at, co_await fleet.monitor(cx, "monitor", "target", 0, 0)));
    ASPEN_CO_CHECK(exists_now(at, co_await fleet.link(cx, "trapper", "target", true, 0, 0)));
    related_ = true;
  }
  if (at.random.chance(0.3)) ASPEN_CO_CHECK(exists_now(at, co_await fleet.kill(cx, "monitor", "", 0)));
  ASPEN_CO_CHECK(exists_now(at, co_await fleet.resume(cx, "target", 0)));
  ASPEN_CO_CHECK(exists_now(at, co_await fleet.kill(cx, "target", fmt::format("<{}>", ++last_event_), 0)));
  co_return co_await fleet.resume(cx, "monitor", 0);
}

rt::Task<Result<>> FleetLoad::operate(rt::Cx& cx, Visit at) {
  using enum daemon::Order::Kind;
  constexpr std::array kOrders{drain, drain, cordon, uncordon, uncordon, uncordon, uncordon, evict, freeze};
  module::ModuleSet& modules = at.engine->modules();
  const daemon::Order order{kOrders.at(at.random.below(kOrders.size())),
                            modules.get<Daemons>().services().id()};
  if (order.kind != evict && order.kind != freeze)
    co_return co_await modules.get<Fleet>().orders().apply(cx, order);
  auto& leader = modules.get<admin::Admin>();
  auto forced = order.kind == evict ? leader.force(cx, "evict", "warm", {.to = order.node})
                                    : leader.force(cx, "freeze", "", {.duration = kSecond});
  ASPEN_CO_CHECK(co_await std::move(forced));
  co_return Result<>();
}

rt::Task<Result<std::string>> FleetLoad::divergence(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  std::multiset<std::string> expected;
  ASPEN_CO_TRY(const auto groups, co_await fleet.groups(cx, ""));
  for (const daemon::GroupInfo& group : groups) {
    ASPEN_CO_TRY(const auto members, co_await fleet.members(cx, group.name, 0));
    std::set<std::optional<NodeId>> hosts;
    for (const daemon::MemberInfo& member : members) {
      if (group.kind == "fork" && member.phase == "stopped") continue;  // its creator failed
      if (member.phase == "supervisor") continue;
      if (member.phase != "running" && member.phase != "standby")
        co_return member.name + " is " + member.phase;
      if (member.position != members[0].position)
        co_return fmt::format("the standby of {} on {} is at {}, not {}", group.name,
                              member.host.value_or(NodeId()).short_string(), member.position,
                              members[0].position);
      expected.insert(member.name);
      hosts.insert(member.host);
    }
    if ((group.kind == "replica" || group.kind == "standby") && hosts.size() != group.size)
      co_return fmt::format("{} is on {} hosts", group.name, hosts.size());
  }
  for (const auto& [machine, program] : programs_) {
    for (const auto& [instance, object] : program.objects) {
      if (std::ranges::count(kRelated, object.first) == 0 && !expected.extract(object.first))
        co_return object.first + " has a surplus object";
    }
  }
  co_return expected.empty() ? "" : *expected.begin() + " lacks an object";
}

rt::Task<Result<>> FleetLoad::converge(rt::Cx& cx, Visit at) {
  for (const TimeNs give_up = cx.after(kFleetRecoveryTime / 2);;) {
    ASPEN_CO_TRY(const std::string wrong, co_await divergence(cx, at));
    if (wrong.empty()) co_return Result<>();
    if (cx.now() > give_up) co_return fail(Code::INTERNAL, "{}", wrong);
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond / 2));
  }
}

rt::Task<Result<>> FleetLoad::check_exits(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<Daemons>();
  ASPEN_CO_CHECK(co_await at.engine->modules().get<Fleet>().resume(cx, "monitor", 0));
  ASPEN_CO_TRY(const daemon::Info target, co_await daemons.info(cx, "target", 0));
  for (const std::string name : {"monitor", "trapper"}) {
    Bytes state;
    for (int attempt = 0; attempt < 40 && !state.ends_with(target.exit_reason); ++attempt) {
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond / 2));
      ASPEN_CO_TRY(state, co_await daemons.call(name, "")(cx));
    }
    bool right = state.ends_with(target.exit_reason);
    for (uint64_t i = 1; i <= last_event_; ++i)
      right = right && state.find(fmt::format("<{}>", i)) == state.rfind(fmt::format("<{}>", i));
    if (!right)
      world_.violate("exits are delivered",
                     fmt::format("{} got {:?}; the last exit is {:?}", name, state, target.exit_reason));
  }
  co_return Result<>();
}

rt::Task<Result<>> FleetLoad::audit(rt::Cx& cx, Visit at) {
  auto& fleet = at.engine->modules().get<Fleet>();
  ASPEN_CO_TRY(const auto hosts, co_await fleet.hosts(cx));
  for (const daemon::HostInfo& host : hosts) {
    if (host.state != "active") ASPEN_CO_CHECK(co_await fleet.uncordon(cx, host.id));
  }
  ASPEN_CO_CHECK(co_await converge(cx, at));
  if (related_) ASPEN_CO_CHECK(co_await check_exits(cx, at));
  for (const auto& [name, events] : acknowledged_) {
    ASPEN_CO_TRY(const Bytes state, co_await at.engine->modules().get<Daemons>().call(name, "")(cx));
    for (const Bytes& event : events) {
      if (!has_event_once(state, event))
        world_.violate("events apply once", fmt::format("{} in {}: {}", event, name, state));
    }
  }
  ASPEN_CO_TRY(const auto groups, co_await fleet.groups(cx, ""));
  for (const daemon::GroupInfo& group : groups) {
    if (group.kind == "supervisor" && group.name != "tree")
      ASPEN_CO_CHECK(co_await check_strategy(cx, at, group.name));
    ASPEN_CO_CHECK(co_await fleet.stop_group(cx, group.name, 0));
  }
  co_return co_await converge(cx, at);
}

void FleetLoad::finish() {
  start_programs();
  world_.run_for(kFleetQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const Result<> outcome = co_await audit(cx, at);
    if (!at.dead()) audited_ = outcome;
    co_return outcome;
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kFleetRecoveryTime, "fleet audit", body);
  for (const TimeNs end = world_.now() + (2 * kFleetRecoveryTime);
       !audited_ && !world_.violation() && world_.now() < end;)
    world_.run_for(100 * kMillisecond);
  if (!audited_ || !*audited_)
    world_.violate("groups converge", audited_ ? audited_->error().to_string() : "the audit did not end");
}

}  // namespace aspen::lab
