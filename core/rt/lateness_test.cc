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
