// Events that take longer than their kind allows, on whole nodes.
#include <gmock/gmock.h>

#include "core/modules/daemon/test_node.h"

namespace aspen::daemon {
namespace {

class EventTimeout : public node::ClusterTest {
 protected:
  static constexpr DurationNs kLimit = 500 * kMillisecond;
  static constexpr const char* kTimedOut = "^REMOTE_ERROR.*quarantine.*event timeout of 0.5 s";

  void start(DurationNs limit, const Settings& settings = {}) {
    only_.event_timeout = limit;
    only_.host();
    ASSERT_EQ(only_.spawn_with({.settings = settings}), "ok");
  }
  void replace_program(DurationNs limit) {
    only_.unregister();
    only_.event_timeout = limit;
    only_.host();
  }

  DaemonNode only_{open(options(node::Mode::embedded, "only"))};
};

TEST_F(EventTimeout, TheDaemonGoesOnAndEveryReplayLacksTheEvent) {
  start(kLimit, {.attempts_max = 2});
  only_.begin_call("a");
  auto hanging = only_.begin_call("hang");
  EXPECT_EQ(only_.call("b"), "3");
  EXPECT_THAT(outcome(hanging.get()), testing::ContainsRegex(kTimedOut));
  const QuarantinedEvent event = only_.quarantined().at(0);
  EXPECT_EQ(std::tie(event.position, event.data, event.attempts), std::make_tuple(2U, "hang", 2U));
  EXPECT_THAT(event.reason, testing::HasSubstr("event timeout"));
  replace_program(0);
  EXPECT_EQ(only_.call("?"), "ab");
}

TEST_F(EventTimeout, AHostWithALimitFreesADaemonThatIsStuck) {
  start(0);
  auto hanging = only_.begin_call("hang");
  ASSERT_TRUE(eventually([&] { return only_.program->hung == 1; }));
  replace_program(kLimit);
  EXPECT_THAT(outcome(hanging.get()), testing::ContainsRegex(kTimedOut));
  EXPECT_EQ(only_.call("?"), "");
}

TEST_F(EventTimeout, AVolatileDaemonReturnsToItsCheckpoint) {
  start(kLimit, {.is_volatile = true});
  EXPECT_THAT(only_.call("hang"), testing::ContainsRegex("^REMOTE_ERROR.*event timeout"));
  EXPECT_EQ(only_.call("?"), "");
}

TEST_F(EventTimeout, TheReplayOfAnEventThatSucceededHasNoLimit) {
  only_.version = 1;
  start(kLimit);
  EXPECT_EQ(only_.call("a"), "1");
  only_.hangs = WorkKind::process;
  replace_program(kLimit);
  ASSERT_TRUE(eventually([&] { return only_.info().phase == "stuck" || !only_.quarantined().empty(); }));
  only_.hangs = TestProgram::kNothing;
  replace_program(kLimit);
  EXPECT_EQ(only_.call("?"), "a");
}

TEST_F(EventTimeout, AnEventBehindABlockedProgramIsNotBlamed) {
  start(kLimit);
  ASSERT_EQ(only_.spawn("bystander"), "ok");
  only_.program->blocked = true;
  EXPECT_EQ(only_.send("a"), "ok");
  auto waiting = only_.begin_call("b", "bystander");
  ASSERT_TRUE(eventually([&] { return !only_.quarantined().empty(); }));
  only_.program->blocked = false;
  EXPECT_EQ(outcome(waiting.get()), "ok");
}

}  // namespace
}  // namespace aspen::daemon
