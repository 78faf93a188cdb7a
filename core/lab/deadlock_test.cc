// Oracle "deadlocks are named": tasks on all nodes take random locks and permits. The doctor reports a
// deadlock exactly if some of them still wait after all others have released theirs.
#include <gtest/gtest.h>

#include <list>

#include "core/lab/cluster.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/coord/locks.h"
#include "core/modules/monitor/monitor.h"

namespace aspen::lab {
namespace {

constexpr uint64_t kContested = 4;  // two locks, a read-write lock and a semaphore

class Contender {
 public:
  Contender(node::Engine* engine, uint64_t task) : engine_(engine), task_(task) {}

  void take(uint64_t resource, bool shared) {
    const auto body = [resource, shared](const node::Target& to, rt::Cx& cx) {
      auto& locks = to.store.modules->get<coord::Locks>();
      const std::string name = std::to_string(resource);
      return resource == 3 ? locks.acquire_permits(cx, name, 2, 1, 0, false)
                           : locks.lock(cx, {name}, 0, false, shared && resource == 2);
    };
    auto operation = std::make_unique<node::TypedOperation<uint64_t, std::decay_t<decltype(body)>>>(
        body, [this](Result<uint64_t> held) {
          waits = false;
          if (held) held_.push_back(*held);
        });
    operation->submission = {resource == 3 ? "semaphore_acquire" : "lock_acquire", task_, 0, 0};
    operation->about.object.append(std::to_string(resource));
    operation->about.origin.task = task_;
    waits = true;
    last = resource;
    door_.submit(std::move(operation));
  }
  void release() {
    for (const uint64_t held : std::exchange(held_, {}))
      engine_->modules().get<coord::Locks>().close_held(held);
  }
  void cancel() { door_.cancel(task_); }

  bool waits = false;
  uint64_t last = 0;

 private:
  node::Engine* const engine_;
  const uint64_t task_;
  std::atomic<size_t> in_flight_ = 0;
  node::StoreDoor door_{engine_, in_flight_, ""};
  std::vector<uint64_t> held_;
};

bool doctor_names_a_deadlock(World& world, Cluster& cluster, Machine& machine) {
  std::optional<bool> named;
  visit(world, cluster, machine, world.random("doctor"), 10 * kSecond, "doctor",
        [&named](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
          ASPEN_CO_TRY(const auto findings,
                       co_await at.engine->modules().get<monitor::Monitor>().diagnose(cx));
          named = std::ranges::count(findings, "deadlocks", &monitor::Finding::check) > 0;
          co_return Result<>();
        });
  EXPECT_TRUE(world.run_until([&] { return named.has_value(); }, 11 * kSecond));
  return named.value_or(false);
}

TEST(Deadlocks, AreNamedExactlyIfTasksWaitForEver) {
  constexpr int kRounds = 100;
  World world({.seed = 1});
  Cluster cluster(world, {.members = 3, .client_machines = 2});
  ASSERT_TRUE(cluster.form());
  const std::vector<Machine*> machines = cluster.machines();
  ASSERT_TRUE(world.run_until(
      [&] { return std::ranges::all_of(machines, [](Machine* one) { return one->engine() != nullptr; }); },
      10 * kSecond));
  Random random = world.random("contenders");
  int deadlocks = 0;
  for (int round = 0; round < kRounds; ++round) {
    std::list<Contender> all;
    for (uint64_t task = 1; task <= 7; ++task)
      all.emplace_back(machines[random.below(machines.size())]->engine(), task)
          .take(random.below(kContested), random.chance(0.8));
    world.run_for(kSecond);
    for (Contender& one : all) {
      if (!one.waits && random.chance(0.75))
        one.take((one.last + 1 + random.below(kContested - 1)) % kContested, false);
    }
    world.run_for(2 * kSecond);
    const bool named = doctor_names_a_deadlock(world, cluster, *machines.front());
    for (size_t turn = 0; turn <= all.size(); ++turn) {
      for (Contender& one : all) {
        if (!one.waits) one.release();
      }
      world.run_for(300 * kMillisecond);
    }
    EXPECT_EQ(named, std::ranges::any_of(all, &Contender::waits)) << "round " << round;
    deadlocks += named ? 1 : 0;
    for (const auto end : {&Contender::cancel, &Contender::release}) {
      std::ranges::for_each(all, end);
      world.run_for(kSecond);
    }
  }
  EXPECT_GT(deadlocks, kRounds / 10);
  EXPECT_LT(deadlocks, kRounds * 9 / 10);
  EXPECT_TRUE(cluster.settle());
}

}  // namespace
}  // namespace aspen::lab
