// Timers, outputs, volatile daemons, mailboxes, snapshots and crashes, on whole nodes.
#include <gmock/gmock.h>

#include "core/base/log.h"
#include "core/modules/blob/types.h"
#include "core/modules/daemon/test_node.h"

namespace aspen::daemon {
namespace {

using testing::ContainsRegex;

class OneHost : public node::ClusterTest {
 protected:
  void start(const Settings& settings, std::vector<Effect> effects = {}) {
    only_.effects = std::move(effects);
    only_.host();
    ASSERT_EQ(only_.spawn_with({.settings = settings}), "ok");
  }
  // To the daemons, this is the death of their host.
  void replace_program() {
    only_.unregister();
    only_.host();
  }
  SavedSnapshot snapshot() {
    return only_.invoke(&Daemons::snapshot, DaemonNode::kPatience, "d", kAnyLife).value();
  }

  DaemonNode only_{open(options(node::Mode::embedded, "only"))};
};

TEST_F(OneHost, APeriodicTimerResumesAfterReopeningWithoutAnyMessage) {
  start({}, {{EffectKind::set_timer, "tick", "t", 0, kTimerPeriodMin}});
  EXPECT_EQ(only_.send("do"), "ok");
  snapshot();
  only_.close();
  const size_t before = only_.program->events;
  reopen(only_);
  only_.host();
  EXPECT_TRUE(eventually([&] { return only_.program->events > before + 3; }));
  EXPECT_EQ(only_.statistics().timers, 1U);
}

TEST_F(OneHost, AReplayRepeatsNoOutputAndAMissingReceiverBlocksNothing) {
  start(
      {},
      {{EffectKind::send, "nobody", "x"}, {EffectKind::send, "sink", "a"}, {EffectKind::send, "sink", "b"}});
  ASSERT_EQ(only_.spawn("sink"), "ok");
  for (int i = 0; i < 3; ++i) {
    replace_program();
    EXPECT_EQ(only_.call("do"), std::to_string(i + 1));
    EXPECT_TRUE(eventually([&] { return only_.statistics().outputs_pending == 0; }));
  }
  EXPECT_EQ(only_.call("?", "sink"), "ababab");
  EXPECT_GT(only_.statistics().outputs_dropped, 0U);
}

TEST_F(OneHost, AHostThatIsBehindRefusesACallThatWouldTimeOut) {
  const auto block_behind = [this](int events) {
    only_.program->blocked = true;
    for (int i = 0; i < events; ++i) EXPECT_EQ(only_.send("."), "ok");
    std::this_thread::sleep_for(std::chrono::nanoseconds(3 * kCallQueueTime));
  };
  start({});
  ASSERT_EQ(only_.spawn("other"), "ok");
  block_behind(1);  // so the host takes the program for slow
  only_.program->blocked = false;
  ASSERT_TRUE(eventually([&] { return only_.program->events == 1; }));

  block_behind(200);
  const Result<Bytes> hurried = only_.begin_call("hurried", "other", 5 * kSecond).get();
  auto patient = only_.begin_call("patient", "other", 0);
  only_.program->blocked = false;
  ASSERT_THAT(outcome(hurried), ContainsRegex("^OVERLOADED.*work queued"));
  EXPECT_EQ(hurried.error().applied, Applied::NO);
  EXPECT_EQ(outcome(patient.get()), "ok");
  EXPECT_EQ(only_.call("?", "other"), "patient");
}

TEST_F(OneHost, AnInvalidEffectFailsTheEventAndAllItsEffects) {
  start({}, {{EffectKind::set_timer, "fine", "", kSecond}, {EffectKind::publish, "a/*"}});
  EXPECT_THAT(only_.call("do"), ContainsRegex("^REMOTE_ERROR.*a/\\*"));
  EXPECT_EQ(only_.statistics().timers, 0U);
  EXPECT_EQ(only_.statistics().failed, 1U);
}

TEST_F(OneHost, AVolatileDaemonReturnsToItsCheckpoint) {
  start({.is_volatile = true, .checkpoint_interval = 3600 * kSecond});
  EXPECT_EQ(only_.call("a"), "1");
  snapshot();
  EXPECT_EQ(only_.call("b"), "2");
  EXPECT_EQ(only_.statistics().log_bytes, 0U);
  replace_program();
  EXPECT_EQ(only_.call("?"), "a");
}

TEST_F(OneHost, RegisteringAClosedKindAgainKeepsVolatileState) {
  start({.is_volatile = true, .checkpoint_interval = 3600 * kSecond});
  EXPECT_EQ(only_.call("a"), "1");
  only_.node->post(
      [id = only_.program->registration](module::ModuleSet& modules) { modules.get<Daemons>().retire(id); });
  only_.host();
  EXPECT_EQ(only_.call("?"), "a");
}

TEST_F(OneHost, ADaemonThatIsStoppedWhileItsHostClosesIsNoLoss) {
  static std::atomic<int> losses;
  const LogSink count = [](LogLevel, std::string_view line, void*) {
    losses += line.contains("without a checkpoint") ? 1 : 0;
  };
  start({.checkpoint_interval = 3600 * kSecond});
  EXPECT_EQ(only_.call("a"), "1");
  set_log_sink(count, nullptr, LogLevel::error);
  only_.program->blocked = true;  // so that the snapshot comes after the stop
  only_.node->post(
      [id = only_.program->registration](module::ModuleSet& modules) { modules.get<Daemons>().retire(id); });
  EXPECT_EQ(only_.stop(), "ok");
  only_.program->blocked = false;
  only_.host();
  set_log_sink(nullptr, nullptr, LogLevel::off);
  EXPECT_EQ(losses, 0);
}

TEST_F(OneHost, AVolatileDaemonTakesCheckpointsByItself) {
  start({.is_volatile = true, .checkpoint_interval = 20 * kMillisecond});
  EXPECT_EQ(only_.call("a"), "1");
  EXPECT_TRUE(eventually([&] { return only_.statistics().checkpoint_position == 1; }));
}

TEST_F(OneHost, AFullMailboxRejectsAndTellsTheDaemon) {
  start({.mailbox = 2, .reject_when_full = true});
  EXPECT_EQ(only_.send("hang"), "ok");
  EXPECT_EQ(only_.send("a"), "ok");
  EXPECT_THAT(only_.send("b"), ContainsRegex("^BACKPRESSURE.*mailbox"));
  EXPECT_TRUE(eventually([&] { return only_.program->last_control == EventKind::backpressure_on; }));
  EXPECT_EQ(only_.statistics().mailbox, 2U);
  EXPECT_THAT(only_.spawn_with({.settings = {.mailbox = 5000}}, "e"), ContainsRegex("^LIMIT_EXCEEDED.*5000"));
}

TEST_F(OneHost, ASmallMailboxMakesSendersWaitInOrder) {
  start({.mailbox = 2});
  for (char c = 'a'; c < 'k'; ++c) only_.begin_call(Bytes(1, c));
  EXPECT_EQ(only_.call("?"), "abcdefghij");
}

TEST_F(OneHost, TheLogIsBoundedWhileSnapshotsFail) {
  start({});
  only_.program->raises = WorkKind::snapshot;
  EXPECT_FALSE(only_.invoke(&Daemons::snapshot, DaemonNode::kPatience, "d", kAnyLife));
  for (size_t bytes = 0; bytes < kFailingLogBytesMax; bytes += kEventBytesMax)
    ASSERT_EQ(only_.send(Bytes(kEventBytesMax, 'x')), "ok");
  EXPECT_THAT(only_.send("a"), ContainsRegex("^BACKPRESSURE.*snapshot.*boom"));
  only_.program->raises = TestProgram::kNothing;
  EXPECT_EQ(snapshot().size, kFailingLogBytesMax);
  EXPECT_EQ(only_.send("a"), "ok");
}

TEST_F(OneHost, AnEventThatKeepsRaisingIsQuarantinedAndLeavesNoTrace) {
  start({.restart_on_error = true, .attempts_max = 3});
  only_.begin_call("a");
  auto poison = only_.begin_call("!");
  EXPECT_EQ(only_.call("b"), "3");
  EXPECT_THAT(outcome(poison.get()), ContainsRegex("^REMOTE_ERROR.*quarantine.*boom"));
  EXPECT_EQ(only_.call("?"), "ab");
  EXPECT_EQ(only_.info().epoch, 4U);
  const QuarantinedEvent event = only_.quarantined().at(0);
  EXPECT_EQ(std::tie(event.position, event.data, event.attempts), std::make_tuple(2U, "!", 3U));
  EXPECT_TRUE(only_.invoke(&Daemons::discard, DaemonNode::kPatience, "d", event.id, kAnyLife));
  EXPECT_TRUE(only_.quarantined().empty());
}

TEST_F(OneHost, AnEventThatKeepsKillingItsHostIsQuarantined) {
  start({});
  ASSERT_EQ(only_.spawn("bystander"), "ok");
  EXPECT_EQ(only_.call("x", "bystander"), "1");
  for (const char* event : {"a", "hang", "b"}) EXPECT_EQ(only_.send(event), "ok");
  for (uint32_t deaths = 0; deaths < kHostDeathsDefault; ++deaths) {
    ASSERT_TRUE(eventually([&] { return only_.program->hung == 1; }));
    replace_program();
  }
  EXPECT_EQ(only_.call("?"), "ab");
  EXPECT_EQ(only_.quarantined().at(0).data, "hang");
  EXPECT_EQ(only_.call("?", "bystander"), "x");
}

TEST_F(OneHost, AnExitDeliversItsOutputsAndTellsLaterCallersWhy) {
  start({}, {{EffectKind::exit, "tired"}, {EffectKind::send, "sink", "bye"}});
  ASSERT_EQ(only_.spawn("sink"), "ok");
  EXPECT_EQ(only_.call("do"), "1");
  EXPECT_EQ(only_.call("?", "sink"), "bye");
  EXPECT_EQ(only_.info().phase, "exited");
  EXPECT_THAT(only_.call("a"), ContainsRegex("^REMOTE_ERROR.*exited.*tired"));
}

TEST_F(OneHost, SnapshotsAreExportedSpawnedFromAndForked) {
  only_.host(WorkKind::restore);
  const Bytes large(kStateChunkBytes + 1, 'x');
  EXPECT_THAT(only_.spawn_with({.snapshot = {"a"}}), ContainsRegex("^REMOTE_ERROR: restore"));
  only_.program->raises = TestProgram::kNothing;
  ASSERT_EQ(only_.spawn_with({.snapshot = {"a", large}}), "ok");
  EXPECT_THAT(only_.spawn_with({.snapshot = {"a"}}), ContainsRegex("^ALREADY_EXISTS"));
  const SavedSnapshot replaced = snapshot();
  EXPECT_EQ(only_.call("b"), "1");
  const auto to_blob = [&](const blob::PutOptions& options) {
    return only_.invoke(&Daemons::snapshot_to_blob, DaemonNode::kPatience, "d", options.replicas, options.pin,
                        options.ttl, options.code, kAnyLife);
  };
  EXPECT_EQ(to_blob({}).value().size, large.size() + 2);
  EXPECT_THAT(outcome(to_blob({.code = "2+1"})), ContainsRegex("^INVALID_ARGUMENT.*needs 3 members"));
  ASSERT_EQ(only_.spawn_with({.parent = "d"}, "child"), "ok");
  EXPECT_EQ(only_.invoke(&Daemons::read_snapshot, DaemonNode::kPatience, replaced.id, uint64_t{1}).value(),
            large);
  EXPECT_EQ(only_.stop(), "ok");
  replace_program();
  EXPECT_EQ(only_.call("?", "child"), "a" + large + "b");
  EXPECT_EQ(only_.invoke(&Daemons::info, DaemonNode::kPatience, "child", kAnyLife)->parent_position, 1U);
}

}  // namespace

}  // namespace aspen::daemon
