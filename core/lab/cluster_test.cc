#include "core/lab/cluster.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "core/base/buggify.h"
#include "core/crypto/key.h"
#include "core/lab/workloads/scripts.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kLimit = 60 * kSecond;
constexpr DurationNs kConnectionsEnd = 20 * kSecond;  // with what they would have sent again

TEST(Cluster, PacketsAndRolesAreTraced) {
  World world({.seed = 8, .recording = Trace::Recording::on});
  Cluster cluster(world, {.members = 1});
  ASSERT_TRUE(cluster.form());
  std::string text = world.trace().text();
  EXPECT_TRUE(text.contains(R"("role" "leader of term )")) << text;
  EXPECT_TRUE(text.contains(R"("deliver" "10.0.1.1:)")) << text;
  TraceHash before = world.trace().hash();
  world.network().trace("lose", 0, 1, 100);
  EXPECT_NE(world.trace().hash(), before);
}

// That member keeps naming a leader which the client cannot reach.
TEST(Cluster, AStaleReadFindsTheOnlyMemberInReach) {
  for (size_t near = 0; near < 5; ++near) {
    int answered = 0;
    World world({.seed = 8});
    Cluster cluster(world, {.members = 5});
    ASSERT_TRUE(cluster.form());
    world.run_for(5 * kSecond);
    Machine& client = *cluster.client_machines().front();
    for (size_t i = 0; i < cluster.size(); ++i) {
      if (i != near) world.network().partition({client.address()}, {cluster.member(i).address()});
    }
    world.run_for(kConnectionsEnd);
    auto read = [&](rt::Cx& cx) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await client.engine()->router().get(cx, {.key = "k"}, node::kAnyAge));
      ++answered;
      co_return Result<>();
    };
    client.host()->deliver([&] { client.engine()->operations().spawn("read", read); });
    world.run_for(2 * kSecond);
    EXPECT_EQ(answered, 1) << "member " << near;
    EXPECT_TRUE(cluster.settle());
  }
}

TEST(Cluster, AClientThatLostItsMembersUsesOneThatItMetInTheMesh) {
  bool answered = false;
  World world({.seed = 8});
  Cluster cluster(world, {.members = 1});
  ASSERT_TRUE(cluster.form());
  Machine& client = *cluster.client_machines().front();
  auto enter = [&](rt::Cx& cx) { return client.engine()->modules().get<mesh::Mesh>().enter(cx); };
  client.host()->deliver([&] { client.engine()->operations().spawn("enter", enter); });
  world.run_for(kSecond);
  world.network().partition({client.address()}, {cluster.member(0).address()});
  cluster.add_member();
  world.run_for(kConnectionsEnd);
  auto read = [&](rt::Cx& cx) -> rt::Task<Result<>> {
    answered = (co_await client.engine()->router().get(cx, {.key = "k"}, node::kAnyAge)).has_value();
    co_return Result<>();
  };
  client.host()->deliver([&] { client.engine()->operations().spawn("read", read); });
  EXPECT_TRUE(world.run_until([&] { return answered; }, kLimit));
  EXPECT_TRUE(cluster.settle());
}

NodeId first_key() {
  World world({.seed = 8});
  Cluster cluster(world, {.members = 1});
  if (!cluster.form()) std::abort();
  return crypto::KeyPair::generate().id();
}

// In a process of its own: what a process initialises once must not take from the randomness of its first
// world.
TEST(ClusterDeathTest, TheFirstRunOfAProcessIsLikeTheSecond) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(std::exit(first_key() == first_key() ? 0 : 1), testing::ExitedWithCode(0), "");
}

// Both leave the member, whatever becomes of them.
TEST(Cluster, TwoVotesOfAMemberInOneTermAreSeen) {
  World world({.seed = 6});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  node::Replica& voter = *cluster.member(1).replica();
  raft::Message vote{.kind = raft::MessageKind::vote_reply, .from = voter.group().peer(), .term = 1000};
  vote.to = cluster.member(0).replica()->group().peer();
  voter.group().transport().send(vote);
  voter.group().transport().send(vote);
  EXPECT_FALSE(world.violation());
  vote.to = cluster.member(2).replica()->group().peer();
  voter.group().transport().send(vote);
  ASSERT_TRUE(world.violation());
  EXPECT_EQ(world.violation()->oracle, "voted-twice");
}

void cut_off(World& world, Cluster& cluster, const Machine& machine) {
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (&cluster.member(i) == &machine) continue;
    world.network().cut(cluster.member(i).address(), machine.address());
    world.network().cut(machine.address(), cluster.member(i).address());
  }
}

// As its leader tells it: from without, a process that lives and is connected looks well.
TEST(Cluster, AStatusTellsWhoHasStopped) {
  World world({.seed = 4});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  cluster.repair_mean = kLimit;
  Machine& leader = *cluster.leader();
  Machine& stopped = cluster.member(&leader == &cluster.member(0) ? 1 : 0);
  auto reachable = [&] {
    std::optional<std::string> status;
    leader.host()->deliver([&] {
      leader.engine()
          ->operations()
          .spawn("status", [&](rt::Cx& cx) { return leader.engine()->status(cx); })
          .then(
              [&](rt::Outcome<std::string> outcome) { status = std::move(outcome).result().value_or("{}"); });
    });
    EXPECT_TRUE(world.run_until([&] { return status.has_value(); }, kLimit));
    int count = 0;
    for (const auto& member : nlohmann::json::parse(*status)["members"]) {
      count += member["reachable"].get<bool>() ? 1 : 0;
      if (member["reachable"].get<bool>()) EXPECT_EQ(member["lag"], 0) << *status;
    }
    return count;
  };
  world.run_for(kSecond);
  EXPECT_EQ(reachable(), 3);
  stopped.host()->deliver(
      [&] { stopped.replica()->driver().storage_failed(Error(Code::IO, "the disk is gone")); });
  world.run_for(kSecond);
  EXPECT_EQ(reachable(), 2);
}

// Its store takes no more writes after a sync that failed: as a member it would answer and vote, and refuse
// every snapshot from then on.
TEST(Cluster, AMemberWhoseStoreFailsWhileItTakesASnapshotStops) {
  World world({.seed = 5});
  Cluster cluster(world, {.members = 3, .log_entries_max = 20});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  Machine& machine = cluster.member(cluster.leader() == &cluster.member(0) ? 1 : 0);
  cut_off(world, cluster, machine);
  cluster.add_clients(4, [](uint64_t client) { return writer_script(client, 300); });
  world.run_for(kConnectionsEnd);

  static Disk* failing;
  failing = &machine.disk();
  buggify_hook = [](const char* site) {
    if (std::string_view(site) != "kv-restore-synced") return false;
    failing->set_faults({.sync_fails = 1});
    return true;
  };
  world.network().heal();
  ASSERT_TRUE(world.run_until([&] { return machine.disk().counters().faults > 0; }, kLimit));
  machine.disk().set_faults({});
  auto stopped = [&] { return machine.replica() != nullptr && machine.replica()->driver().failure(); };
  ASSERT_TRUE(world.run_until(stopped, kLimit));
  const Error& failure = *machine.replica()->driver().failure();
  EXPECT_EQ(failure.code, Code::IO);
  EXPECT_TRUE(failure.message.contains("node/state")) << failure.message;
}

// Its own log has the change that removes it, and nobody else's: it may yet be taken back, and is.
TEST(Cluster, AMemberIsOneUntilItsRemovalIsCommitted) {
  World world({.seed = 4});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  Machine& leader = *cluster.leader();
  cut_off(world, cluster, leader);
  node::Group& group = leader.replica()->group();
  std::vector<raft::Member> others = group.driver().core().config().members;
  std::erase_if(others, [&](const raft::Member& member) { return member.peer == group.peer(); });
  group.driver().change_members(others, [](const Result<>&) {});
  ASSERT_EQ(group.driver().core().config().find(group.peer()), nullptr);
  const uint64_t incarnation = leader.incarnation();
  world.run_for(5 * kSecond);
  ASSERT_EQ(leader.incarnation(), incarnation) << "it has stopped, and was started again";
  EXPECT_FALSE(group.driver().failure());
  world.network().heal();
  EXPECT_TRUE(cluster.settle());
  EXPECT_NE(group.driver().core().config().find(group.peer()), nullptr);
}

// It knows who was a voter before it was cut off.
TEST(Cluster, ADeposedLeaderSaysOfNobodyThatItIsNoVoter) {
  World world({.seed = 3});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  Machine& leader = *cluster.leader();
  cut_off(world, cluster, leader);
  ASSERT_TRUE(leader.replica()->group().leads());
  std::optional<Error> refused;
  leader.replica()->group().transfer({.to = NodeId{{7}}}, [&](Result<node::NewLeader> result) {
    refused = result ? Error(Code::OK, "") : result.error();
  });
  ASSERT_TRUE(world.run_until([&] { return refused.has_value(); }, kLimit));
  EXPECT_EQ(refused->code, Code::NOT_LEADER) << refused->to_string();
}

TEST(Cluster, AMemberIsAVoterOnceTheChangeIsCommitted) {
  World world({.seed = 9});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  const size_t i = cluster.leader() == &cluster.member(0) ? 1 : 0;
  ASSERT_TRUE(cluster.lose_data(i));
  auto votes = [&](const raft::Config& config) {
    const raft::Member* self = config.find(cluster.member(i).replica()->group().peer());
    return self != nullptr && self->role == raft::MemberRole::voter;
  };
  auto replica = [&] { return cluster.member(i).replica(); };
  ASSERT_TRUE(
      world.run_until([&] { return replica() && votes(replica()->driver().core().config()); }, kLimit));
  ASSERT_FALSE(votes(replica()->driver().core().committed_config()));
  EXPECT_FALSE(replica()->group().is_voter());
  EXPECT_TRUE(world.run_until([&] { return replica()->group().is_voter(); }, kLimit));
}

// Every stream breaks after one chunk.
TEST(Cluster, ASnapshotGoesOnWhereItsStreamBroke) {
  World world({.seed = 5});
  Cluster cluster(world, {.members = 3, .log_entries_max = 20});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  Machine& machine = cluster.member(cluster.leader() == &cluster.member(0) ? 1 : 0);
  cut_off(world, cluster, machine);
  cluster.add_clients(4, [](uint64_t client) { return writer_script(client, 300); }, {.operations_max = 20});
  world.run_for(kConnectionsEnd);

  static size_t broken;
  broken = 0;
  buggify_hook = [](const char* site) {
    std::string_view name = site;
    if (name == "node-snapshot-cut-short") ++broken;
    return name == "node-snapshot-cut-short" || name == "node-snapshot-buffer-small" ||
           name == "kv-snapshot-chunks-small";
  };
  world.network().heal();
  EXPECT_TRUE(
      world.run_until([&] { return machine.replica()->machine().restored().has_value(); }, 10 * kLimit));
  EXPECT_GT(broken, 10u);
  EXPECT_TRUE(cluster.settle());
}

// The member crashes when it has some of the chunks on its disk.
TEST(Cluster, ASnapshotGoesOnAfterACrashOfItsReceiver) {
  World world({.seed = 5});
  Cluster cluster(world, {.members = 3, .log_entries_max = 20});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  const size_t victim = cluster.leader() == &cluster.member(0) ? 1 : 0;
  Machine& machine = cluster.member(victim);
  cut_off(world, cluster, machine);
  cluster.add_clients(4, [](uint64_t client) { return writer_script(client, 300); }, {.operations_max = 20});
  world.run_for(kConnectionsEnd);

  static size_t written;
  written = 0;
  buggify_hook = [](const char* site) {
    std::string_view name = site;
    if (name == "kv-restore-synced") ++written;
    return name == "kv-restore-synced" || name == "node-snapshot-buffer-small" ||
           name == "kv-snapshot-chunks-small";
  };
  world.network().heal();
  ASSERT_TRUE(world.run_until([&] { return written >= 10; }, kLimit));
  const size_t before = written;
  cluster.crash(victim, DiskCrash::power_cut);
  EXPECT_TRUE(world.run_until(
      [&] { return machine.replica() != nullptr && machine.replica()->machine().restored(); }, 10 * kLimit));
  auto source = machine.replica()->machine().snapshot();
  ASSERT_TRUE(source);
  size_t chunks = 0;
  while (!(*source)->next()->empty()) ++chunks;
  EXPECT_LT(written, chunks + before / 2) << "it began anew";
  EXPECT_TRUE(cluster.settle());
}

// The member has ten small chunks when the leader makes another copy of the same state, in fewer chunks.
TEST(Cluster, ASnapshotRestartsWhenTheSendersCopyIsShorter) {
  World world({.seed = 5});
  Cluster cluster(world, {.members = 3, .log_entries_max = 20});
  ASSERT_TRUE(cluster.form());
  ASSERT_TRUE(world.run_until([&] { return cluster.leader() != nullptr; }, kLimit));
  Machine& machine = cluster.member(cluster.leader() == &cluster.member(0) ? 1 : 0);
  cut_off(world, cluster, machine);
  // One client only: a client on the isolated member would write during the transfer.
  cluster.add_clients(1, [](uint64_t client) { return writer_script(client, 300); }, {.operations_max = 80});
  world.run_for(kConnectionsEnd);

  static size_t written;
  static bool replaced;
  written = 0;
  replaced = false;
  buggify_hook = [](const char* site) {
    if (replaced) return false;
    std::string_view name = site;
    if (name == "kv-restore-synced") ++written;
    if (name == "raft-snapshot-copy-dropped") return replaced = written >= 10;
    return name == "node-snapshot-cut-short" || name == "node-snapshot-buffer-small" ||
           name == "kv-snapshot-chunks-small";
  };
  world.network().heal();
  ASSERT_TRUE(world.run_until([&] { return written > 0; }, kLimit));
  const raft::Index index = cluster.leader()->replica()->machine().applied();
  ASSERT_TRUE(world.run_until([&] { return replaced; }, kLimit));
  ASSERT_TRUE(world.run_until([&] { return machine.replica()->machine().restored().has_value(); }, kLimit));
  EXPECT_EQ(machine.replica()->machine().restored()->index, index) << "a later snapshot restarts anyway";
  EXPECT_TRUE(cluster.settle());
}

// Replaces what the machine holds by what it would hold had all entries been empty.
void forget_all(kv::StateMachine& machine) {
  auto empty = kv::StateMachine::open(store::open_memory());
  ASSERT_TRUE(empty);
  raft::SnapshotMeta meta{.index = machine.applied(), .term = 1};
  for (raft::Index index = 1; index <= meta.index; ++index) {
    std::vector<raft::EntryPtr> entries{std::make_shared<const raft::Entry>(
        raft::Entry{.index = index, .term = 1, .kind = raft::EntryKind::noop})};
    ASSERT_TRUE((*empty)->apply(entries));
  }
  auto source = (*empty)->snapshot();
  auto sink = machine.restore(meta);
  ASSERT_TRUE(source && sink);
  for (Bytes chunk = *(*source)->next(); !chunk.empty(); chunk = *(*source)->next()) {
    ASSERT_TRUE((*sink)->write(chunk));
  }
  ASSERT_TRUE((*sink)->finish());
}

// Nobody could tell at the end: the member has lost its data by then.
TEST(Cluster, StatesThatDifferForAWhileAreSeen) {
  World world({.seed = 7});
  Cluster cluster(world, {.members = 3});
  ASSERT_TRUE(cluster.form());
  cluster.add_clients(2, [](uint64_t client) { return writer_script(client, 10); }, {.operations_max = 20});
  ASSERT_TRUE(world.run_until([&] { return cluster.clients_idle(); }, kLimit));
  world.run_for(kSecond);  // all have applied all
  ASSERT_FALSE(world.violation());
  size_t i = cluster.leader() == &cluster.member(0) ? 1 : 0;
  forget_all(cluster.member(i).replica()->machine());
  world.run_for(2 * kSecond);
  cluster.lose_data(i);
  EXPECT_FALSE(cluster.settle());
  ASSERT_TRUE(world.violation());
  EXPECT_EQ(world.violation()->oracle, "state-differs");
}

}  // namespace
}  // namespace aspen::lab
