#include <gtest/gtest.h>

#include "core/modules/daemon/outputs.h"
#include "core/modules/daemon/timers.h"

namespace aspen::daemon {
namespace {

TEST(Timers, AFiringIsStaleOnceTheTimerIsSetAgain) {
  Timers timers;
  ASSERT_TRUE(timers.apply({{EffectKind::set_timer, "t", "", 10}}, 100));
  EXPECT_TRUE(timers.due(109).empty());
  const Input firing = timers.due(110).at(0);
  ASSERT_TRUE(timers.apply({{EffectKind::set_timer, "t", "", 10}}, 105));
  EXPECT_FALSE(timers.current(firing));
  timers.fire(firing, 110);
  EXPECT_EQ(timers.next(), 115);
}

TEST(Timers, MissedPeriodsFireOnceAndKeepTheSchedule) {
  Timers timers;
  ASSERT_TRUE(timers.apply({{EffectKind::set_timer, "t", "", 10, 10}}, 100));
  timers.fire(timers.due(175).at(0), 175);
  EXPECT_EQ(timers.next(), 180);
}

TEST(Timers, AClockThatWentBackCostsOneDelay) {
  Timers timers;
  ASSERT_TRUE(timers.apply({{EffectKind::set_timer, "t", "", 10}}, 5000));
  timers.limit_waits(100);
  timers.limit_waits(105);
  EXPECT_EQ(timers.next(), 110);
}

TEST(Timers, TooManyChangeNothing) {
  std::vector<Effect> effects;
  while (effects.size() <= kTimersMax)
    effects.push_back({EffectKind::set_timer, std::to_string(effects.size())});
  Timers timers;
  EXPECT_FALSE(timers.apply(effects, 0));
  EXPECT_EQ(timers.size(), 0U);
}

TEST(Outputs, TheChainContinuesAfterACheckpointAndShowsTampering) {
  Outputs before;
  before.add({.daemon = "d", .position = 1, .to = {false, "sink"}}, "a", 0);
  before.add({.daemon = "d", .position = 2, .to = {true, "other"}}, "x", 0);
  Checkpoint checkpoint;
  before.save(checkpoint);
  Outputs after;
  after.restore(checkpoint);
  for (const char* data : {"b", "c"})
    after.add({.daemon = "d", .position = 3, .to = {false, "sink"}}, data, 0);

  std::vector<Bytes> causes;
  for (; after.queues().contains("sink"); after.pop("sink"))
    causes.push_back(after.queues().at("sink").front().cause);
  EXPECT_EQ(after.delivered(), 1U);
  EXPECT_TRUE(verify_chain(causes, {"a", "b", "c"}));
  EXPECT_FALSE(verify_chain(causes, {"a", "B", "c"}));
  EXPECT_FALSE(verify_chain({causes[0], causes[2]}, {"a", "c"}));
  EXPECT_FALSE(verify_chain({causes[1], causes[0]}, {"b", "a"}));
  EXPECT_FALSE(verify_chain({causes[0], causes[0]}, {"a", "a"}));
}

}  // namespace

}  // namespace aspen::daemon
