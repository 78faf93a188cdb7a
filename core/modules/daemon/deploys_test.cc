// Hosts with the defaults of 0.5, on whole nodes: versions, endings, outboxes and balance.
#include <gmock/gmock.h>

#include "core/base/limit_settings.h"
#include "core/modules/admin/admin.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::daemon {
namespace {

class Deploys : public node::ClusterTest {
 protected:
  DaemonNode client() {
    node::NodeOptions own = options(node::Mode::client, "", ticket_);
    own.defaults = Defaults::of("0.5").value();
    return DaemonNode(open(own));
  }
  // An earlier program ends as in a crash.
  static void deploy(DaemonNode& node, uint32_t version, std::vector<uint32_t> compatible = {}) {
    if (node.program) node.unregister();
    node.version = version;
    node.compatible = std::move(compatible);
    node.host();
  }
  static void retire(DaemonNode& node) {
    node.node->post(
        [id = node.program->registration](module::ModuleSet& all) { all.get<Daemons>().retire(id); });
  }
  bool waits_for(const std::string& part) {
    return eventually([&] { return member_.info().problem.contains("not `compatible` with the " + part); });
  }
  std::string accept() {
    return outcome(member_.with<admin::Admin, admin::ForcedAction>(
        [](admin::Admin& admin, rt::Cx& cx) { return admin.force(cx, "accept", "d", {}); },
        DaemonNode::kPatience));
  }
  uint64_t subscribe_with_one_slot() {
    const auto subscribe = [](channel::Channels& channels, rt::Cx& cx) {
      return channels.subscribe_with(cx, "won",
                                     {.delivery = channel::DeliveryClass::reliable, .queue_messages = 1});
    };
    return b_.with<channel::Channels, uint64_t>(subscribe, DaemonNode::kPatience).value();
  }
  Result<Rebalanced> rebalance(const std::string& kind = "") {
    return member_.with<Fleet, Rebalanced>(
        [&](Fleet& fleet, rt::Cx& cx) { return fleet.rebalance(cx, kind); }, DaemonNode::kPatience);
  }

  DaemonNode member_{std::move(cluster(1)[0])};
  DaemonNode a_{client()};
  DaemonNode b_{client()};
};

TEST_F(Deploys, OnlyCompatibleCodeReplaysEvents) {
  deploy(a_, 1);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(member_.send("a"), "ok");
  deploy(a_, 2);
  EXPECT_TRUE(waits_for("events of version 1"));
  EXPECT_TRUE(
      eventually([&] { return member_.call("?", "d", kSecond / 4).contains("aspen daemon accept"); }));
  EXPECT_EQ(a_.program->objects, 0U);
  deploy(a_, 2, {1});
  EXPECT_EQ(member_.call("?"), "a");
  EXPECT_EQ(member_.info().problem, "");
  deploy(a_, 3, {2});
  EXPECT_EQ(member_.call("?"), "a");
  EXPECT_EQ(a_.program->events, 0U);
}

TEST_F(Deploys, ANewerSnapshotWaitsForAnAcceptThatCountsOnce) {
  deploy(a_, 2);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(member_.call("a"), "1");
  deploy(b_, 1);
  EXPECT_THAT(member_.migrate(b_), testing::ContainsRegex("^NOT_FOUND.*snapshot of version 2"));
  retire(a_);
  EXPECT_TRUE(waits_for("snapshot of version 2"));
  EXPECT_EQ(accept(), "ok");
  EXPECT_EQ(member_.call("b"), "2");
  deploy(b_, 3);
  EXPECT_TRUE(waits_for("events of version 1"));
  deploy(b_, 1);
  EXPECT_EQ(member_.call("?"), "ab");
}

TEST_F(Deploys, OlderDefaultsReadItAndWarn) {
  deploy(member_, 1);
  ASSERT_EQ(member_.spawn(), "ok");
  EXPECT_EQ(member_.call("a"), "1");
  deploy(member_, 2);
  EXPECT_EQ(member_.call("?"), "a");
  EXPECT_THAT(member_.info().problem, testing::HasSubstr("version 2 has read the events of version 1"));
  EXPECT_EQ(accept(), "ok");
  EXPECT_EQ(member_.info().problem, "");
}

TEST_F(Deploys, AClosingHostSavesAllBeforeItMovesAny) {
  constexpr size_t kCount = 2 * kMovesMax;
  deploy(a_, 1);
  for (size_t i = 0; i < kCount; ++i) {
    ASSERT_EQ(a_.spawn(std::to_string(i)), "ok");
    EXPECT_EQ(member_.call("a", std::to_string(i)), "1");
  }
  b_.hangs = WorkKind::restore;
  deploy(b_, 2);
  retire(a_);
  ASSERT_TRUE(eventually([&] { return b_.program->restores > 0; }));
  b_.hangs = TestProgram::kNothing;
  a_.unregister();
  deploy(b_, 2, {1});
  for (size_t i = 0; i < kCount; ++i) EXPECT_EQ(member_.call("?", std::to_string(i)), "a");
  EXPECT_EQ(b_.program->events, 0U);
}

TEST_F(Deploys, AClosingHostLeavesALongMailboxToTheNextVersion) {
  constexpr size_t kEvents = 600;
  for (const bool is_volatile : {false, true}) {
    deploy(a_, 1);
    a_.program->event_time = 50 * kMillisecond;
    ASSERT_EQ(a_.spawn_with({.settings = {.is_volatile = is_volatile}}), "ok");
    std::vector<std::future<Result<>>> sent;
    Bytes all;
    for (size_t i = 0; i < kEvents; ++i) {
      const Bytes data = fmt::format("{},", i);
      all += data;
      sent.push_back(member_.begin<void>(
          [data](module::ModuleSet& modules) { return modules.get<Daemons>().send("d", data); }));
    }
    for (auto& one : sent) ASSERT_TRUE(one.get());
    deploy(b_, 2);
    retire(a_);
    EXPECT_EQ(member_.call("?"), all);
    EXPECT_GT(b_.program->events, kEvents / 2);
    EXPECT_EQ(a_.program->events + b_.program->events, kEvents);
    EXPECT_EQ(member_.stop(), "ok");
    b_.unregister();
  }
}

TEST_F(Deploys, AnIdleDaemonIsSavedByEachVersion) {
  for (const uint32_t version : {1, 2, 3}) {
    DaemonNode host = client();
    deploy(host, version);
    if (version == 1) {
      ASSERT_EQ(host.spawn(), "ok");
      EXPECT_EQ(member_.call("a"), "1");
    } else {
      ASSERT_TRUE(
          eventually([&] { return host.program->restores > 0 && member_.info().phase == "running"; }));
      EXPECT_EQ(host.program->restored_version, version - 1);
    }
    retire(host);
    ASSERT_TRUE(eventually([&] { return host.program->objects == 0; }));  // it is saved first
  }
}

TEST_F(Deploys, TheLastOutputsOfAStoppedDaemonReachASlowSubscriber) {
  using channel::Channels;
  const uint64_t id = subscribe_with_one_slot();
  for (const char* data : {"1", "2", "3"}) a_.effects.push_back({EffectKind::publish, "won", data});
  deploy(a_, 1);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(member_.call("do"), "1");
  EXPECT_EQ(member_.stop(), "ok");
  const auto next = [id](Channels& channels, rt::Cx& cx) { return channels.next(cx, id, 1); };
  for (const char* data : {"1", "2", "3"})
    EXPECT_EQ(
        (b_.with<Channels, std::vector<channel::Message>>(next, DaemonNode::kPatience)).value().at(0).data,
        data);
}

TEST_F(Deploys, AFullOutboxHoldsUpOnlyItsOwnDaemon) {
  subscribe_with_one_slot();
  a_.effects = {{EffectKind::publish, "won", Bytes(kEventBytesMax, 'x')}};
  deploy(a_, 1);
  for (const char* name : {"d", "other"}) ASSERT_EQ(a_.spawn(name), "ok");
  for (size_t i = 1; i <= (kOutputBytesMax / kEventBytesMax) + 1; ++i)
    ASSERT_EQ(a_.call("do"), std::to_string(i));
  EXPECT_TRUE(eventually([&] { return member_.info().problem.ends_with("receivers of \"won\""); }));
  EXPECT_TRUE(eventually([&] { return a_.call("?", "d", kSecond / 4).contains("8 undelivered outputs"); }));
  EXPECT_EQ(a_.call("a", "other"), "1");
  b_.close();
  EXPECT_TRUE(eventually([&] { return member_.info().problem.empty(); }));
}

TEST_F(Deploys, AnyVersionDeliversWhatADaemonLeftAtItsExit) {
  deploy(b_, 1);
  ASSERT_EQ(b_.spawn("bank"), "ok");
  b_.unregister();
  a_.effects = {{EffectKind::send, "bank", "x"}, {EffectKind::exit}};
  a_.names = {"d"};
  deploy(a_, 2);
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(member_.call("do"), "1");
  EXPECT_THAT(member_.call("a"), testing::HasSubstr("has exited"));
  a_.unregister();
  EXPECT_TRUE(eventually([&] { return member_.info().problem.contains("its last outputs wait"); }));
  deploy(b_, 1);
  EXPECT_TRUE(eventually([&] { return member_.call("?", "bank") == "x"; }));
  EXPECT_EQ(b_.program->objects, 1U);
  EXPECT_EQ(member_.info().phase, "exited");
  EXPECT_EQ(member_.info().version, 2U);
}

TEST_F(Deploys, AClosingHostSavesADaemonThatWaitsForItsSupervisor) {
  deploy(a_, 1);
  const auto supervise = [](Fleet& fleet, rt::Cx& cx) {
    return fleet.supervise(cx, "s", {"d"}, {"log"}, {});
  };
  ASSERT_EQ(outcome(member_.with<Fleet, GroupInfo>(supervise, DaemonNode::kPatience)), "ok");
  EXPECT_EQ(member_.call("a", "s/d"), "1");
  deploy(b_, 2);
  EXPECT_THAT(member_.call("!", "s/d"), testing::HasSubstr("boom"));
  retire(a_);
  EXPECT_TRUE(eventually([&] { return b_.program->restores > 0; }));
  EXPECT_EQ(member_.call("?", "s/d"), "a");
}

TEST_F(Deploys, TheTimeForARestoreIsASetting) {
  ASSERT_TRUE(set_limits("daemon_restore_seconds=1"));
  a_.hangs = WorkKind::restore;
  deploy(a_, 1);
  EXPECT_THAT(a_.spawn_with({.snapshot = {"a"}}), testing::HasSubstr("it took over 1 s"));
  EXPECT_TRUE(set_limits(""));
}

TEST_F(Deploys, ARebalanceKeepsPinsAndVersionsAndThenMovesNothing) {
  deploy(member_, 1);
  for (size_t i = 0; i < 12; ++i) {
    const SpawnOptions options{.on = i < 8 ? std::optional(member_.id()) : std::nullopt};
    ASSERT_EQ(member_.spawn_with(options, std::to_string(i)), "ok");
  }
  deploy(a_, 2);
  EXPECT_EQ(rebalance().value().moved, 0U);
  deploy(b_, 1);
  EXPECT_EQ(rebalance("log").value().moved, 4U);
  EXPECT_EQ(b_.program->objects, 4U);
  EXPECT_EQ(rebalance().value().moved, 0U);
  EXPECT_EQ(rebalance("other").error().code, Code::NOT_FOUND);
}

}  // namespace
}  // namespace aspen::daemon
