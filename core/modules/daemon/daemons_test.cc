#include <gmock/gmock.h>

#include "core/modules/daemon/limits.h"
#include "core/modules/daemon/test_node.h"

namespace aspen::daemon {
namespace {

using testing::ContainsRegex;

class EmbeddedDaemons : public node::ClusterTest {
 protected:
  void SetUp() override {
    only_.host();
    ASSERT_EQ(only_.spawn(), "ok");
  }
  void restart() {
    only_.close();
    reopen(only_);
    only_.host();
  }

  DaemonNode only_{open(options(node::Mode::embedded, "only"))};
};

TEST_F(EmbeddedDaemons, ReplaysAfterReopeningWithoutAnyMessage) {
  EXPECT_EQ(only_.call("a"), "1");
  EXPECT_EQ(only_.call("!"), "REMOTE_ERROR: daemon \"d\" raised: boom");
  EXPECT_EQ(only_.send("b"), "ok");
  restart();
  EXPECT_TRUE(eventually([&] { return only_.program->events == 3; }));
  EXPECT_EQ(only_.call("?"), "a!b");
}

TEST_F(EmbeddedDaemons, BadInputIsNamed) {
  EXPECT_THAT(only_.call("a", "nobody"), ContainsRegex("^NOT_FOUND.*nobody"));
  EXPECT_THAT(only_.spawn("e", "unheard"), ContainsRegex("^NOT_FOUND.*unheard"));
  EXPECT_THAT(only_.spawn("two words"), ContainsRegex("^INVALID_ARGUMENT.*two words"));
  EXPECT_THAT(only_.spawn(), ContainsRegex("^ALREADY_EXISTS"));
  EXPECT_THAT(only_.subscribe("a/>/b"), ContainsRegex("^INVALID_ARGUMENT"));
  EXPECT_THAT(only_.call(Bytes(kEventBytesMax + 1, 'x')), ContainsRegex("^LIMIT_EXCEEDED.*4194305"));
  EXPECT_THAT(outcome(only_.invoke(&Daemons::migrate, node::kCallTimeout, "d", std::nullopt, kAnyLife)),
              ContainsRegex("^NOT_FOUND: no other"));
  only_.program->raises = WorkKind::create;
  EXPECT_THAT(only_.spawn("e"), ContainsRegex("^REMOTE_ERROR.*constructor.*boom"));
  only_.program->hangs = WorkKind::create;
  EXPECT_THAT(outcome(only_.invoke(&Daemons::spawn, 200 * kMillisecond, "log", "e", std::nullopt)),
              ContainsRegex("^DEADLINE_EXCEEDED"));
  EXPECT_TRUE(eventually([&] { return only_.program->objects == 1; }));
  EXPECT_EQ(only_.invoke(&Daemons::list, node::kCallTimeout, "").value().size(), 1U);
  EXPECT_TRUE(only_.invoke(&Daemons::list, node::kCallTimeout, "d").value().empty());
}

TEST_F(EmbeddedDaemons, AHungDaemonAffectsNoOtherAndItsNameCanBeReused) {
  EXPECT_EQ(only_.send("hang"), "ok");
  EXPECT_THAT(only_.call("a", "d", 50 * kMillisecond), ContainsRegex("^DEADLINE_EXCEEDED"));
  auto waiting = only_.begin_call("b");
  EXPECT_EQ(only_.spawn("other"), "ok");
  EXPECT_EQ(only_.call("a", "other"), "1");
  EXPECT_EQ(only_.stop(), "ok");
  EXPECT_EQ(only_.spawn(), "ok");
  EXPECT_THAT(outcome(waiting.get()), ContainsRegex("^NOT_FOUND"));
  EXPECT_EQ(only_.call("c"), "1");
  EXPECT_EQ(only_.program->objects, 2U);
  restart();
  EXPECT_EQ(only_.call("?"), "c");
}

TEST_F(EmbeddedDaemons, ASnapshotThatRaisesLosesNothing) {
  only_.program->raises = WorkKind::snapshot;
  for (size_t i = 0; i < 2 * kCheckpointEvents; ++i) only_.begin_call("x");
  EXPECT_EQ(only_.send("y"), "ok");
  restart();
  EXPECT_EQ(only_.call("?"), Bytes(2 * kCheckpointEvents, 'x') + "y");
}

TEST_F(EmbeddedDaemons, SubscriptionsAreDurableAndReportAGap) {
  EXPECT_EQ(only_.subscribe("news/>"), "ok");
  EXPECT_EQ(only_.subscribe("news/>"), "ok");
  only_.publish({"a"});
  EXPECT_TRUE(eventually([&] { return only_.call("?") == "a"; }));
  only_.unregister();
  only_.publish({"b", "c"});
  only_.host();
  EXPECT_EQ(only_.call("?"), "a");
  only_.publish({"d"});
  EXPECT_TRUE(eventually([&] { return only_.call("?") == "a(missed 2)d"; })) << only_.call("?");
}

TEST_F(EmbeddedDaemons, TheRetryOfAMessageReportsTheGapBeforeIt) {
  ASSERT_EQ(only_.subscribe("news/>"), "ok");
  only_.publish({"a"});
  EXPECT_TRUE(eventually([&] { return only_.call("?") == "a"; }));
  only_.unregister();
  only_.publish({"b"});
  only_.host();
  EXPECT_EQ(only_.call("?"), "a");
  only_.publish({"!"});
  ASSERT_TRUE(eventually([&] { return !only_.quarantined().empty(); }));
  ASSERT_TRUE(only_.invoke(&Daemons::retry, DaemonNode::kPatience, "d", only_.quarantined()[0].id, kAnyLife));
  EXPECT_EQ(only_.call("?"), "a(missed 1)!(missed 1)!");
}

TEST_F(EmbeddedDaemons, AnOverflowCostsAVolatileDaemonOnlyMessages) {
  const auto disconnect = [](channel::Channels& channels, rt::Cx& cx) {
    return channels.set_policy(cx, "news/>",
                               {.overflow = channel::Overflow::disconnect, .queue_messages = 2});
  };
  ASSERT_TRUE(only_.with<channel::Channels>(disconnect));
  ASSERT_EQ(only_.spawn_with({.settings = {.is_volatile = true, .checkpoint_interval = 3600 * kSecond}}, "v"),
            "ok");
  ASSERT_EQ(only_.subscribe("news/>", "v"), "ok");
  EXPECT_EQ(only_.call("kept,", "v"), "1");
  only_.publish(std::vector<Bytes>(100, "m"));
  EXPECT_TRUE(eventually([&] {
    only_.publish({"z"});
    return only_.call("?", "v").ends_with("z");
  }));
  EXPECT_THAT(only_.call("?", "v"), testing::ContainsRegex("^kept,m+.missed"));
}

// One member and two storeless hosts; the daemon starts on the first.
class HostedDaemons : public node::ClusterTest {
 protected:
  DaemonNode client(const std::string& ticket) {
    return DaemonNode(open(options(node::Mode::client, "", ticket)));
  }
  void SetUp() override {
    a_.host();
    b_.host();
    ASSERT_EQ(a_.spawn(), "ok");
  }

  DaemonNode member_{std::move(cluster(1)[0])};
  DaemonNode a_ = client(ticket_);
  DaemonNode b_ = client(ticket_);
};

TEST_F(HostedDaemons, PipelinedCallsSurviveMigrationsThereAndBack) {
  std::vector<std::future<Result<Bytes>>> replies;
  Bytes expected;
  std::jthread caller([&](const std::stop_token& stop) {
    for (size_t i = 0; i == 0 || !stop.stop_requested(); ++i) {
      replies.push_back(member_.begin_call(std::to_string(i)));
      expected += std::to_string(i);
      if (i >= 50) replies[i - 50].wait();
    }
  });
  for (const DaemonNode* target : {&b_, &a_, &a_, &b_}) EXPECT_EQ(member_.migrate(*target), "ok");
  caller = {};
  for (size_t i = 0; i < replies.size(); ++i)
    ASSERT_EQ(replies[i].get().value_or("error"), std::to_string(i + 1));
  EXPECT_EQ(a_.call("?"), expected);
  EXPECT_EQ(a_.info().host, b_.id());
  EXPECT_EQ(a_.info().epoch, 4U);
  EXPECT_TRUE(eventually([&] { return a_.program->objects == 0; }));
}

TEST_F(HostedDaemons, AVolatileDaemonMigratesUnderLoadWithoutLoss) {
  ASSERT_EQ(a_.stop(), "ok");
  ASSERT_EQ(a_.spawn_with({.on = a_.id(), .settings = {.is_volatile = true}}), "ok");
  auto migrated = std::async(std::launch::async, [&] { return member_.migrate(b_, 15 * kSecond); });
  size_t calls = 0;
  while (migrated.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    ASSERT_EQ(a_.call("x"), std::to_string(++calls));
  EXPECT_EQ(migrated.get(), "ok");
  EXPECT_EQ(a_.call("?"), Bytes(calls, 'x'));
}

TEST_F(HostedDaemons, MigrationsNeitherLoseNorRepeatChannelMessages) {
  ASSERT_EQ(member_.subscribe("news/*"), "ok");
  Bytes expected;
  for (int number = 0; const DaemonNode* target : {&b_, &a_}) {
    const auto publish = [&](size_t count) {
      std::vector<Bytes> messages;
      while (messages.size() < count) expected += messages.emplace_back(std::to_string(++number));
      member_.publish(messages);
    };
    publish(8 * kFeedBacklogEvents);
    auto migrated = std::async(std::launch::async, [&] { return member_.migrate(*target); });
    while (migrated.wait_for(std::chrono::milliseconds(2)) != std::future_status::ready) publish(1);
    EXPECT_EQ(migrated.get(), "ok");
  }
  EXPECT_TRUE(eventually([&] { return member_.call("?") == expected; }));
}

TEST_F(HostedDaemons, AFailedMigrationLeavesTheDaemonWhereItWas) {
  EXPECT_EQ(member_.call("a"), "1");
  EXPECT_THAT(member_.migrate(member_), ContainsRegex("^NOT_FOUND.*kind \"log\""));
  a_.program->raises = WorkKind::snapshot;
  EXPECT_THAT(member_.migrate(b_), ContainsRegex("^REMOTE_ERROR.*snapshot phase.*boom"));
  a_.program->raises = TestProgram::kNothing;
  b_.program->raises = WorkKind::restore;
  EXPECT_THAT(member_.migrate(b_), ContainsRegex("^REMOTE_ERROR.*restore phase.*boom"));
  b_.program->hangs = WorkKind::restore;
  EXPECT_THAT(member_.migrate(b_, 2 * kSecond), ContainsRegex("^DEADLINE_EXCEEDED.*stays on node"));
  EXPECT_TRUE(eventually([&] { return b_.program->objects == 0; }));

  auto migrated = std::async(std::launch::async, [&] { return member_.migrate(b_); });
  EXPECT_TRUE(eventually([&] { return b_.program->objects == 1; }));
  EXPECT_EQ(member_.info().phase, "restore");
  EXPECT_EQ(member_.call("b"), "2");
  b_.close();
  EXPECT_THAT(migrated.get(), ContainsRegex("^UNAVAILABLE.*restore phase"));
  EXPECT_EQ(member_.call("?"), "ab");
  EXPECT_EQ(member_.info().epoch, 1U);
  EXPECT_EQ(member_.info().phase, "running");
}

TEST_F(HostedDaemons, CallersLearnWhyARestartFailsAndAnotherHostTakesOver) {
  EXPECT_EQ(member_.call("a"), "1");
  EXPECT_EQ(member_.migrate(b_), "ok");
  a_.program->raises = WorkKind::restore;
  b_.close();
  EXPECT_THAT(member_.call("b"), ContainsRegex("^REMOTE_ERROR: restore.*boom"));
  member_.host();
  EXPECT_EQ(member_.call("?"), "a");
  EXPECT_EQ(member_.info().host, member_.id());
}

TEST_F(HostedDaemons, LargeEventsAndStatesMove) {
  const Bytes large(kEventBytesMax, 'x');
  EXPECT_EQ(member_.call(large), "1");
  a_.unregister();
  EXPECT_EQ(member_.call(large), "2");
  a_.host();
  EXPECT_EQ(member_.migrate(a_), "ok");
  EXPECT_EQ(member_.call("#"), std::to_string(std::hash<Bytes>()(large + large)));
  EXPECT_THAT(member_.call("?"), ContainsRegex("^LIMIT_EXCEEDED: the reply"));
}

TEST_F(HostedDaemons, AWildcardInAPrefixOpensNoChannel) {
  DaemonNode limited = client(member_.ticket({.scope = "*"}).value());
  EXPECT_EQ(limited.spawn("*d"), "ok");
  EXPECT_THAT(limited.subscribe("*/a", "*d"), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_EQ(member_.subscribe("*/a", "*d"), "ok");
}

TEST_F(HostedDaemons, APrefixLimitsNamesButNotKinds) {
  node::TicketOptions ticket;
  ticket.roles = crypto::kRoleClient;
  ticket.scope = "app/";
  DaemonNode limited = client(member_.ticket(ticket).value());
  limited.host();
  EXPECT_THAT(limited.call("a"), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_THAT(limited.stop(), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_THAT(member_.migrate(limited), ContainsRegex("^PERMISSION_DENIED.*app/"));
  EXPECT_EQ(a_.spawn("app/d"), "ok");
  EXPECT_THAT(limited.subscribe("news/>", "app/d"), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_EQ(limited.call("a", "app/d"), "1");
  b_.close();
  a_.close();
  EXPECT_EQ(member_.call("?", "app/d"), "a");
  EXPECT_EQ(member_.info().phase, "recovering");
  EXPECT_EQ(limited.invoke(&Daemons::list, node::kCallTimeout, "").value().size(), 1U);
}

}  // namespace
}  // namespace aspen::daemon
