#include "core/rt/lateness.h"

#include <gtest/gtest.h>

namespace aspen::rt {
namespace {

TEST(LatenessTest, OnePauseCountsForLittle) {
  Lateness lateness;
  lateness.note(kSecond, kSecond + Lateness::kIgnored);
  EXPECT_EQ(lateness.at(2 * kSecond), 0);
  lateness.note(2 * kSecond, 60 * kSecond);
  EXPECT_EQ(lateness.at(60 * kSecond), Lateness::kFirstStep);
}

TEST(LatenessTest, RemembersTheEndOfTheLastPause) {
  Lateness lateness;
  lateness.note(kSecond, kSecond + Lateness::kPauseMin - 1);
  EXPECT_EQ(lateness.resumed_at(), std::nullopt);
  lateness.note(2 * kSecond, 5 * kSecond);
  lateness.note(6 * kSecond, 6 * kSecond);
  EXPECT_EQ(lateness.resumed_at(), 5 * kSecond);
}

TEST(LatenessTest, FollowsSteadyDelaysAndWearsOff) {
  Lateness lateness;
  TimeNs now = kSecond;
  for (int i = 0; i < 8; ++i, now += kSecond) lateness.note(now, now + kSecond);
  EXPECT_EQ(lateness.at(now), kSecond);
  EXPECT_EQ(lateness.at(now + (2 * Lateness::kHalfLife)), kSecond / 4);
  EXPECT_EQ(lateness.at(now + (100 * kSecond)), 0);
}

}  // namespace
}  // namespace aspen::rt
