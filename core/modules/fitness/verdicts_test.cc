#include "core/modules/fitness/verdicts.h"

#include <gtest/gtest.h>

#include "core/raft/log_clock.h"

namespace aspen::fitness {
namespace {

constexpr DurationNs kEightHours = kSecond * 8 * 3600;
const Beat kFast{.sync_delay = kMillisecond};
const Beat kSlow{.sync_delay = kSecond};

DurationNs agree_on_clock(DurationNs held, std::vector<DurationNs> known, size_t voters) {
  const std::optional<ClockBounds> bounds = bound_clock(std::move(known), voters);
  return bounds ? bounds->clamp(held) : held;
}

bool slow_after(DiskJudge& judge, int rounds, std::optional<DurationNs> own, const std::vector<Beat>& peers) {
  for (int i = 0; i < rounds; ++i) judge.judge(own, peers);
  return judge.slow();
}

TEST(AgreeOnClock, AMinorityMovesNothing) {
  for (const DurationNs wrong : {kEightHours, -kEightHours}) {
    EXPECT_EQ(agree_on_clock(0, {wrong, 0, 0}, 3), 0);
    EXPECT_EQ(agree_on_clock(0, {wrong, 0}, 3), 0);
    EXPECT_EQ(agree_on_clock(0, {wrong}, 3), 0);
    EXPECT_EQ(agree_on_clock(0, {wrong, 0}, 2), 0);
    EXPECT_EQ(agree_on_clock(0, {wrong, wrong, 0}, 5), 0);
  }
}

TEST(AgreeOnClock, AMajorityIsFollowed) {
  for (const DurationNs step : {kEightHours, -kEightHours}) {
    EXPECT_EQ(agree_on_clock(0, {step, step, 0}, 3), step);
    EXPECT_EQ(agree_on_clock(0, {step, step}, 3), step);
  }
}

TEST(DiskJudge, OnlyALastingDifferenceCounts) {
  DiskJudge judge(3);
  EXPECT_FALSE(slow_after(judge, 2, kSecond, {kFast, kFast}));
  EXPECT_FALSE(slow_after(judge, 9, 15 * kMillisecond, {kFast, kFast}));
  EXPECT_TRUE(slow_after(judge, 3, 50 * kMillisecond, {kFast, kFast}));
  EXPECT_TRUE(slow_after(judge, 2, kMillisecond, {kFast, kFast}));
  EXPECT_FALSE(slow_after(judge, 1, kMillisecond, {kFast, kFast}));
}

TEST(DiskJudge, AStallCountsSoonerUnlessAllStall) {
  const Beat stalling{.sync_delay = 300 * kMillisecond};
  for (const Beat& peer : {kFast, stalling}) {
    DiskJudge judge(3);
    EXPECT_FALSE(slow_after(judge, 1, 500 * kMillisecond, {kFast, kFast}));
    EXPECT_EQ(slow_after(judge, 1, 1500 * kMillisecond, {peer, peer}), peer.sync_delay == kFast.sync_delay);
  }
}

TEST(DiskJudge, ItTakesAFasterMajority) {
  DiskJudge judge(3);
  const Beat idle{.sync_delay = kMillisecond, .idle = true};
  EXPECT_FALSE(slow_after(judge, 9, kSecond, {kSlow, kSlow}));
  EXPECT_FALSE(slow_after(judge, 9, kSecond, {kFast, kSlow}));
  EXPECT_FALSE(slow_after(judge, 9, kSecond, {idle, idle}));
  EXPECT_TRUE(slow_after(judge, 3, kSecond, {kFast, kFast, kFast, kSlow}));
  EXPECT_TRUE(slow_after(judge, 9, kSecond, {idle, idle}));
  EXPECT_FALSE(slow_after(judge, 1, kSecond, {kFast}));
}

TEST(DiskJudge, AVerdictRestsWhileNothingIsWritten) {
  DiskJudge judge(3);
  EXPECT_TRUE(slow_after(judge, 3, kSecond, {kFast, kFast}));
  EXPECT_FALSE(slow_after(judge, 10, {}, {kFast, kFast}));
  EXPECT_TRUE(slow_after(judge, 1, kSecond, {kFast, kFast}));
  EXPECT_FALSE(slow_after(judge, 10, {}, {kFast, kFast}));
  EXPECT_FALSE(slow_after(judge, 1, kMillisecond, {kFast, kFast}));
}

TEST(Correction, TakesTwiceTheShiftAndNeverSteps) {
  raft::LogClock clock;
  WallNs stamp = clock.read(kEightHours, 0, 0, true);
  for (TimeNs now = kSecond; now <= 2 * kEightHours; now += kSecond) {
    const WallNs next = clock.read(stamp, now, now, true);
    ASSERT_EQ(next - std::exchange(stamp, next), kSecond / 2);
  }
  EXPECT_EQ(stamp, 2 * kEightHours);
}

}  // namespace
}  // namespace aspen::fitness
