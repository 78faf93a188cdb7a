#include "core/lab/liveness/drills.h"

#include "core/lab/liveness/sick_members.h"
#include "core/modules/channel/channels.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::lab::liveness {
namespace {

// The goals of docs/concepts/liveness.md.
constexpr DurationNs kSurvivedSilence = 20 * kSecond;
constexpr DurationNs kKilledCallTime = 2 * kSecond;
constexpr DurationNs kMoveTime = 2500 * kMillisecond;  // of a watch, or of a call that may be repeated
constexpr DurationNs kDetourTime = 3 * kSecond;
constexpr DurationNs kMeshVerdictTime = 5 * kSecond;

mesh::Mesh& mesh_of(Machine& machine) {
  return machine.engine()->modules().get<mesh::Mesh>();
}

// The first host has just stopped, and the client has sent it no new work for a while.
void expect_work_goes_elsewhere(Stage& stage) {
  stage.world.run_for(kPrompt + (kPrompt / 2));
  stage.publish("tasks", 10);
  for (int i = 0; i < 4; ++i) stage.expect("a new call", kPrompt, stage.call());
  stage.world.run_for(kPrompt);
  const std::vector<Bytes>& done = stage.hosts[1].messages["tasks"];
  stage.publish("tasks", 10);
  stage.await("a group's new messages avoid the host", kPrompt, [&] { return done.size() >= 15; });
}

void expect_no_task_is_lost(Stage& stage) {
  stage.expect("a flush", kMoveTime, stage.publish("tasks", 0));
  stage.await("each of a group's messages arrives once", kPrompt,
              [&] { return stage.hosts[1].messages["tasks"].size() == 20; });
}

void pause_a_host(Stage& stage) {
  Machine& host = *stage.hosts[0].machine;
  const Stage::Pending repeatable = stage.start_repeatable_call();
  stage.start_calls();
  for (net::Connection* connection : host.endpoint()->connections()) connection->user_data = &stage;
  const TimeNs began = stage.world.now();
  host.pause();
  stage.call_impatiently(false, {.provider = stage.hosts[0].id}, kSurvivedSilence + (kPrompt / 4));
  const size_t started = stage.hosts[0].calls;
  expect_work_goes_elsewhere(stage);
  stage.expect("a call that may be repeated", began + kMoveTime - stage.world.now(), repeatable);
  expect_no_task_is_lost(stage);
  stage.publish("news", 10);
  stage.world.run_for(began + kSurvivedSilence - stage.world.now());
  const size_t connected = host.endpoint()->connections().size();
  host.resume();
  stage.finish_calls(kSecond);
  stage.expect_news(kSecond);
  stage.require(stage.hosts[0].calls == started,
                "a call does not start whose cancellation follows the pause");
  stage.expect("a call after the pause", kMoveTime, stage.call({.provider = stage.hosts[0].id}));
  const auto kept = std::ranges::count(host.endpoint()->connections(), &stage, &net::Connection::user_data);
  stage.require(std::cmp_equal(kept, connected), "the host keeps its connections");
}

void pause_the_caller(Stage& stage) {
  stage.open_watches();
  stage.start_calls();
  stage.client->pause();
  stage.world.run_for(kSurvivedSilence);
  stage.client->resume();
  stage.finish_calls(kSecond);
  stage.expect_watched_put(kMoveTime);
}

void interrupt_everything(Stage& stage) {
  stage.open_watches();
  stage.start_calls();
  // It fills the congestion window. If only the acknowledgements are lost, nothing new is left to send.
  const Stage::Pending large = stage.call({.provider = stage.hosts[1].id}, nullptr, 200'000);
  stage.world.run_for(stage.random.between(0, 8 * stage.world.network().faults.latency));
  const bool client_is_heard = stage.random.chance(0.5);
  for (const Machine* from : stage.machines()) {
    if (from == stage.client && client_is_heard) continue;
    for (const Machine* to : stage.machines()) stage.cut(*from, *to);
  }
  stage.publish("news", 10);
  stage.world.run_for(stage.random.between(kSecond, kSurvivedSilence));
  stage.world.network().heal();
  stage.finish_calls(kDetourTime);
  stage.expect("a large call", kDetourTime, large);
  stage.expect_news(kDetourTime);
  stage.expect_watched_put(kDetourTime);
}

void kill_a_host(Stage& stage) {
  stage.start_calls();
  const TimeNs began = stage.world.now();
  stage.hosts[0].machine->crash(DiskCrash::process_kill);
  expect_work_goes_elsewhere(stage);
  stage.finish_calls(began + kKilledCallTime - stage.world.now(), Code::CONNECTION_LOST);
  expect_no_task_is_lost(stage);
  const Stage::Pending flushed = stage.publish("news", 1);
  stage.await("the mesh reports the failure", began + kMeshVerdictTime - stage.world.now(),
              [&] { return !mesh_of(*stage.client).peer(stage.hosts[0].id)->live(); });
  stage.expect("a flush past the dead subscriber", kSecond, flushed);
}

void let_a_host_vanish(Stage& stage) {
  const auto subscribe = [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const channel::SubscribeOptions options{.delivery = channel::DeliveryClass::reliable};
    ASPEN_CO_CHECK(
        co_await at.engine->modules().get<channel::Channels>().subscribe_with(cx, "orders", options));
    co_return Result<>();
  };
  stage.expect("a reliable subscription", kSecond, stage.begin(*stage.hosts[0].machine, subscribe));
  stage.start_calls();
  stage.expect("a group's messages", kPrompt, stage.publish("tasks", 2));
  stage.hosts[0].machine->crash(DiskCrash::power_cut);
  stage.expect("a flush of what was sent to the host", kMeshVerdictTime, stage.publish("tasks", 2),
               Code::UNAVAILABLE);
  stage.expect("the next flush", kPrompt, stage.publish("tasks", 2));
  stage.finish_calls(limits::kSilenceTimeout, Code::CONNECTION_LOST);
  stage.world.run_for(channel::kFailedWindowTime + kMeshVerdictTime + kSecond - limits::kSilenceTimeout);
  stage.expect("a new publisher's flush", kPrompt, stage.publish("orders", 1, &stage.add_machine()));
}

void stop_a_member(Stage& stage) {
  stage.take_lock();
  stage.open_watches();
  stage.start_calls();
  const size_t member = stage.random.below(stage.cluster.size());
  stage.cluster.keep_off(member, true);
  if (stage.random.chance(0.4)) {
    stage.cluster.member(member).pause();
  } else {
    stage.cluster.crash(member, stage.random.chance(0.5) ? DiskCrash::process_kill : DiskCrash::power_cut);
  }
  stage.expect_watched_put(kMoveTime);
  stage.world.run_for(6 * kSecond);
  stage.expect_lock_held();
  stage.finish_calls(kPrompt);
  stage.cluster.keep_off(member, false);
}

// Runs `fault`, which leaves every two nodes a way to each other.
void expect_detour(Stage& stage, const std::function<void()>& fault) {
  stage.take_lock();
  stage.open_watches();
  stage.start_calls();
  if (stage.world.violation()) return;
  fault();
  stage.expect_watched_put(kDetourTime);
  for (Machine* machine : stage.machines()) {
    stage.expect("a write by " + machine->address(), kDetourTime, stage.put(machine));
    stage.expect("a call by " + machine->address(), kDetourTime,
                 stage.call({.provider = stage.hosts[0].id}, machine));
  }
  stage.expect("a flush", kDetourTime, stage.publish("news", 10));
  stage.world.run_for(6 * kSecond);
  stage.expect_lock_held();
  stage.finish_calls(kSecond);
  stage.expect_news(kPrompt);
}

void cut_somehow(Stage& stage, const Machine& a, const Machine& b) {
  const uint64_t ways = 1 + stage.random.below(3);
  if ((ways & 1) != 0) stage.cut(a, b);
  if ((ways & 2) != 0) stage.cut(b, a);
}

void cut_the_leader_from_one(Stage& stage) {
  const std::array others{stage.client, stage.hosts[0].machine, &stage.follower()};
  expect_detour(stage, [&] {
    cut_somehow(stage, *stage.cluster.leader(), *others[stage.random.below(others.size())]);
  });
}

void cut_any_pair(Stage& stage) {
  const std::vector<Machine*> all = stage.machines();
  Machine* a = stage.random.chance(0.5) ? stage.client : all[stage.random.below(all.size())];
  Machine* b = stage.random.chance(0.5) ? stage.hosts[0].machine : all[stage.random.below(all.size())];
  expect_detour(stage, [&] { cut_somehow(stage, *a, *b); });
}

void leave_one_member_each(Stage& stage) {
  expect_detour(stage, [&] {
    for (const Machine* node : {stage.client, stage.hosts[0].machine}) {
      const Machine& kept = stage.follower();
      for (const Machine* other : stage.machines()) {
        if (other != &kept) stage.separate(*node, *other);
      }
    }
  });
}

void change_an_address(Stage& stage) {
  const Machine& moved = stage.random.chance(0.7) ? *stage.hosts[0].machine : *stage.client;
  expect_detour(stage, [&] { stage.world.network().move(moved.address(), "10.0.3.1:7000"); });
  stage.expect("a newcomer's call", kSecond,
               stage.call({.provider = stage.hosts[0].id}, &stage.add_machine()));
}

void separate_two_clients(Stage& stage) {
  cut_somehow(stage, *stage.client, *stage.hosts[0].machine);
  stage.expect("a flush", kMeshVerdictTime + kSecond, stage.publish("news", 10), Code::UNAVAILABLE);
  stage.expect("a new call", kPrompt, stage.call());
  stage.world.run_for(kSecond);
  const auto diagnose = [&stage](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const auto problems = (co_await mesh_of(*at.machine).find_problems(cx, kSecond)).at(0).problems;
    stage.require(problems.size() == 1 && problems[0].failure &&
                      problems[0].detail.contains(stage.hosts[0].id.short_string()),
                  "the doctor names the pair");
    co_return Result<>();
  };
  stage.expect("a diagnosis", kSecond, stage.begin(*stage.hosts[1].machine, diagnose));
  for (const Machine* other : stage.machines()) stage.separate(*stage.client, *other);
  stage.world.run_for(stage.random.between(0, 10 * kSecond));
  stage.expect("a flush without any peer", kMeshVerdictTime + kSecond, stage.publish("news", 10),
               Code::UNAVAILABLE);
  stage.world.network().heal();
  stage.expect_news(kDetourTime);
}

void hang_a_provider(Stage& stage) {
  Stage::Worker& host = stage.hosts[0];
  host.hangs = true;
  const size_t before = host.calls;
  const bool streams = stage.random.chance(0.5);
  for (int i = 0; i < 40; ++i) stage.expect("an impatient call", kPrompt, stage.call_impatiently(streams));
  stage.require(host.calls - before <= 5, "a provider that answers no call loses its share");
}

struct Drill {
  const char* name;
  void (*run)(Stage&);
  bool needs_quic = false;
  const char* forward = "";
};

constexpr Drill kDrills[] = {
    {"a host pauses", pause_a_host},
    {"a caller pauses", pause_the_caller},
    {"the network is out", interrupt_everything},
    {"a host is killed", kill_a_host},
    {"a host vanishes", let_a_host_vanish},
    {"a member stops", stop_a_member},
    {"a node is cut from the leader", cut_the_leader_from_one, true},
    {"any pair is cut", cut_any_pair, true, "all"},
    {"two clients reach one member each", leave_one_member_each, true, "all"},
    {"an address changes", change_an_address, true},
    {"two clients are cut", separate_two_clients},
    {"a provider hangs", hang_a_provider},
    {"a disk is slow", slow_a_disk},
    {"a disk hangs", hang_a_disk},
    {"all disks are slow", slow_all_disks},
    {"one clock is wrong", set_one_clock_wrong},
    {"most clocks step", step_most_clocks},
    {"one member restarts alone", restart_one_alone},
};

const Drill& drill_of(uint64_t seed) {
  return kDrills[seed % std::size(kDrills)];
}

Machine::Transport transport_of(uint64_t seed) {
  const bool quic = drill_of(seed).needs_quic || seed / std::size(kDrills) % 2 == 1;
  return quic ? Machine::Transport::quic : Machine::Transport::simulated;
}

class DrillLoad final : public Load {
 public:
  DrillLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

  void finish() override {
    stage_.emplace(world_, cluster_, transport_of(world_.seed()));
    if (world_.violation()) return;
    world_.note(0, "drill", "{}", drill_of(world_.seed()).name);
    drill_of(world_.seed()).run(*stage_);
    if (!world_.violation()) cluster_.settle();
  }

 private:
  World& world_;
  Cluster& cluster_;
  std::optional<Stage> stage_;
};

}  // namespace

void adapt_cluster(uint64_t seed, ClusterOptions& options) {
  options.members = std::max<size_t>(options.members, 3);  // a majority must be left
  options.client_machines = 0;                             // the stage has its own
  options.transport = transport_of(seed);
  options.configure = [seed](const Machine&, node::NodeOptions& member) {
    member.network.forward = drill_of(seed).forward;
  };
}

std::unique_ptr<Load> make_drill(World& world, Cluster& cluster) {
  return std::make_unique<DrillLoad>(world, cluster);
}

}  // namespace aspen::lab::liveness
