// Changed code and bad neighbours, on whole nodes.
#include <gmock/gmock.h>

#include "core/modules/admin/admin.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::daemon {
namespace {

using testing::ContainsRegex;

class Redeploy : public node::ClusterTest {
 protected:
  DaemonNode client(const std::string& ticket) {
    return DaemonNode(open(options(node::Mode::client, "", ticket)));
  }
  static void host(DaemonNode& node, uint32_t version, WorkKind raises = TestProgram::kNothing) {
    node.version = version;
    node.host(raises);
  }
  // Returns once its daemons are gone.
  static void close_program(DaemonNode& node) {
    const auto hand_over = [](Fleet& fleet, rt::Cx& cx) { return fleet.hand_over(cx); };
    EXPECT_EQ(outcome(node.with<Fleet, void>(hand_over, DaemonNode::kPatience)), "ok");
  }
  std::string accept() {
    return outcome(member_.with<admin::Admin, admin::ForcedAction>(
        [](admin::Admin& admin, rt::Cx& cx) { return admin.force(cx, "accept", "d", {}); },
        DaemonNode::kPatience));
  }

  DaemonNode member_{std::move(cluster(1)[0])};
  DaemonNode a_{client(ticket_)};
  DaemonNode b_{client(ticket_)};
};

TEST_F(Redeploy, ACloseLeavesNothingToReplay) {
  host(a_, 1);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(member_.call("a"), "1");
  close_program(a_);
  host(a_, 2);
  EXPECT_EQ(member_.call("?"), "a");
  EXPECT_EQ(a_.program->events, 0U);
  EXPECT_EQ(a_.program->restored_version, 1U);
  EXPECT_EQ(member_.info().version, 2U);
}

TEST_F(Redeploy, AMigrationBetweenVersionsReplaysNothingAndLosesNoMessage) {
  host(a_, 1);
  ASSERT_EQ(a_.spawn(), "ok");
  ASSERT_EQ(member_.subscribe("news/*"), "ok");
  host(b_, 2);
  size_t events = 0;
  auto migrated = std::async(std::launch::async, [&] { return member_.migrate(b_); });
  for (; migrated.wait_for(std::chrono::seconds(0)) != std::future_status::ready; events += 101) {
    member_.publish(std::vector<Bytes>(100, "x"));
    ASSERT_EQ(member_.send("x"), "ok");
  }
  EXPECT_EQ(migrated.get(), "ok");
  EXPECT_TRUE(eventually([&] { return member_.call("?") == Bytes(events, 'x'); }));
  EXPECT_EQ(a_.program->events + b_.program->events, events);
  EXPECT_EQ(b_.program->replayed, 0U);
}

TEST_F(Redeploy, ARestartPrefersTheVersionThatWroteTheLog) {
  host(a_, 1);
  for (const char* name : {"d", "e", "f", "g"}) ASSERT_EQ(a_.spawn(name), "ok");
  host(b_, 1);
  host(member_, 2);
  a_.unregister();
  for (const char* name : {"d", "e", "f", "g"}) EXPECT_EQ(member_.call("a", name), "1");
  EXPECT_EQ(b_.program->objects, 4U);
}

TEST_F(Redeploy, ADivergedDaemonWaitsForTheOldCodeOrAnOperator) {
  const auto deploy = [&](uint32_t version, std::vector<Effect> effects) {
    if (a_.program) a_.unregister();
    a_.effects = std::move(effects);
    host(a_, version);
  };
  const Effect output{EffectKind::send, "sink", "x"};
  deploy(1, {output, output});
  ASSERT_EQ(a_.spawn(), "ok");
  ASSERT_EQ(a_.spawn("sink"), "ok");
  EXPECT_THAT(accept(), ContainsRegex("^INVALID_ARGUMENT.*has not diverged"));
  EXPECT_EQ(member_.call("do"), "1");
  deploy(2, {output});
  EXPECT_THAT(member_.call("a"), ContainsRegex("^REMOTE_ERROR.*diverged: event 1 had other outputs"));
  EXPECT_EQ(member_.info().phase, "diverged");
  EXPECT_THAT(member_.migrate(b_), ContainsRegex("^REMOTE_ERROR.*diverged"));
  deploy(1, {output, output});
  EXPECT_TRUE(eventually([&] { return member_.info().phase == "running"; }));
  EXPECT_EQ(member_.call("b"), "2");
  deploy(2, {output});
  EXPECT_TRUE(eventually([&] { return member_.info().phase == "diverged"; }));
  EXPECT_EQ(accept(), "ok");
  EXPECT_EQ(member_.call("do"), "3");
  EXPECT_EQ(member_.statistics().checkpoint_position, 2U);
  EXPECT_TRUE(eventually([&] { return member_.statistics().outputs_pending == 0; }));
  EXPECT_THAT(member_.call("?", "sink"), testing::AnyOf("xx", "xxx"));  // the second may have been on its way
}

TEST_F(Redeploy, ACallbackThatKeepsKillingItsHostStopsItsDaemon) {
  host(a_, 0);
  ASSERT_EQ(a_.spawn("bystander"), "ok");
  EXPECT_EQ(a_.call("x", "bystander"), "1");
  ASSERT_EQ(a_.spawn_with({.snapshot = {"a"}}), "ok");
  for (uint32_t deaths = 0; member_.info().phase != "exited"; ++deaths) {
    ASSERT_LE(deaths, kHostDeathsDefault);
    a_.unregister();
    a_.hangs = WorkKind::restore;
    host(a_, 0);
    ASSERT_TRUE(eventually([&] { return a_.program->restores == 1 || member_.info().phase == "exited"; }));
    EXPECT_EQ(a_.call("?", "bystander"), "x");
  }
  EXPECT_THAT(member_.info().problem, ContainsRegex("its restore kept killing its host"));
  EXPECT_THAT(member_.call("b"), ContainsRegex("^REMOTE_ERROR.*exited.*restore"));
}

TEST_F(Redeploy, AHostThatCannotStartAKindIsPassedOver) {
  host(b_, 0, WorkKind::create);
  EXPECT_THAT(b_.spawn(), ContainsRegex("^REMOTE_ERROR: the constructor.*boom"));
  host(a_, 0);
  for (const char* name : {"d", "e", "f"}) EXPECT_EQ(b_.spawn(name), "ok");
  EXPECT_EQ(a_.program->objects, 3U);
  a_.unregister();
  EXPECT_TRUE(eventually([&] { return member_.info().phase == "failing"; }));
}

TEST_F(Redeploy, ASnapshotThatFailsIsAProblemUntilOneSucceeds) {
  host(a_, 1, WorkKind::snapshot);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_FALSE(a_.invoke(&Daemons::snapshot, DaemonNode::kPatience, "d", kAnyLife));
  EXPECT_TRUE(eventually([&] { return member_.info().problem.ends_with("boom"); }));
  a_.program->raises = TestProgram::kNothing;
  EXPECT_TRUE(a_.invoke(&Daemons::snapshot, DaemonNode::kPatience, "d", kAnyLife));
  EXPECT_TRUE(eventually([&] { return member_.info().problem.empty(); }));
}

TEST_F(Redeploy, ASpawnCanWaitForAHost) {
  const SpawnOptions waits{.wait = true};
  EXPECT_THAT(outcome(member_.invoke(&Daemons::spawn_with, 500 * kMillisecond, "log", "d", waits)),
              ContainsRegex("^DEADLINE_EXCEEDED"));
  auto spawned = std::async(std::launch::async, [&] { return member_.spawn_with(waits); });
  host(a_, 0);
  EXPECT_EQ(spawned.get(), "ok");
}

}  // namespace
}  // namespace aspen::daemon
