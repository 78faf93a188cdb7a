#include "core/lab/workloads/health_load.h"

#include "core/lab/workloads/visit.h"
#include "core/modules/inspect/inspector.h"
#include "core/modules/monitor/monitor.h"

namespace aspen::lab {
namespace {

constexpr const char* kHealthOracle = "health is true";

monitor::Monitor& monitor_of(node::Engine* engine) {
  return engine->modules().get<monitor::Monitor>();
}

}  // namespace

void HealthLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "operator", [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead()) co_return Result<>();
    const uint64_t choice = at.random.below(5);
    if (choice == 0) co_return co_await monitor_of(at.engine).ready(cx);
    if (choice == 1) ASPEN_CO_CHECK(co_await monitor_of(at.engine).diagnose(cx));
    if (choice == 2) ASPEN_CO_CHECK(co_await monitor_of(at.engine).metrics(cx, "peers"));
    if (choice >= 3)
      ASPEN_CO_CHECK(co_await at.engine->modules().get<inspect::Inspector>().inspect(cx, "all", choice == 4));
    co_return Result<>();
  });
}

void HealthLoad::expect(Machine& machine, monitor::HealthState state, int attempts) {
  std::string said = "nothing";
  for (; attempts > 0 && !world_.violation(); --attempts) {
    const auto answer = std::make_shared<std::optional<monitor::Health>>();
    lab::visit(world_, cluster_, machine, world_.random("health"), 10 * kSecond, "health",
               [answer](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
                 ASPEN_CO_TRY(*answer, co_await monitor_of(at.engine).health(cx));
                 co_return Result<>();
               });
    if (!world_.run_until([&] { return answer->has_value(); }, 11 * kSecond)) continue;
    if ((*answer)->state == state) return;
    said = (*answer)->problems.empty() ? "healthy" : (*answer)->problems.front();
    world_.run_for(kSecond);
  }
  world_.violate(kHealthOracle, fmt::format("node {} does not report state {}: {}", machine.index(),
                                            static_cast<int>(state), said));
}

void HealthLoad::finish() {
  // An idle member counts as slow for 10 s after its last slow sync has ended.
  for (Machine* machine : cluster_.machines()) expect(*machine, monitor::HealthState::healthy, 20);
  world_.run_for(2 * kSecond);  // an earlier loss is over
  Machine* leader = cluster_.leader();
  if (leader == nullptr || cluster_.size() < 2 || world_.violation()) return;
  const auto losses = [&] { return monitor_of(leader->engine()).status().at("quorum_losses_total"); };
  const auto with_followers = [&](void (Machine::*change)()) {
    for (size_t i = 0; i < cluster_.size(); ++i) {
      if (&cluster_.member(i) != leader) (cluster_.member(i).*change)();
    }
  };
  const uint64_t before = losses();
  with_followers(&Machine::pause);
  expect(*leader, monitor::HealthState::unhealthy, 1);
  world_.run_for(2 * kSecond);
  if (losses() != before + 1) world_.violate(kHealthOracle, "the lost quorum was not noted exactly once");
  with_followers(&Machine::resume);
  expect(*leader, monitor::HealthState::healthy, 10);
}

}  // namespace aspen::lab
