#include "core/rt/spinner.h"

#include <gtest/gtest.h>

namespace aspen::rt {
namespace {

// Time passes only for who spins.
class SpinnerTest : public testing::Test, public Env {
 protected:
  TimeNs now() override { return kSecond + (spun += kMicrosecond); }
  WallNs wall_now() override { return 0; }
  void random(void*, size_t) override {}

  // How many of so many waits of this length needed no sleep.
  uint32_t wait(uint32_t times, DurationNs length) {
    uint32_t awake = 0;
    while (times-- > 0) awake += spinner.spin([this, end = spun + length] { return spun >= end; });
    return awake;
  }

  DurationNs spun = 0;
  // Its work pays for any polling.
  Spinner spinner{*this, [] {
                    static DurationNs cpu = 0;
                    return cpu += kSecond;
                  }};
};

TEST_F(SpinnerTest, ShortWaitsNeedNoSleep) {
  EXPECT_EQ(wait(1000, Spinner::kSpin / 2), 1000u);
}

TEST_F(SpinnerTest, LongWaitsCostHardlyAnything) {
  EXPECT_EQ(wait(10'000, kMillisecond), 0u);
  EXPECT_LT(spun / 10'000, Spinner::kSpin / 50);
}

TEST_F(SpinnerTest, WorkEarnsALongerSpinOnce) {
  wait(1, Spinner::kSpin / 2);
  spun += Spinner::kSpin;
  EXPECT_EQ(wait(2, 3 * Spinner::kSpin), 1u);
}

TEST_F(SpinnerTest, AShortLimitShortensTheSpin) {
  EXPECT_TRUE(spinner.spin([this] { return spun >= Spinner::kSpin / 4; }, Spinner::kSpin / 2));
  EXPECT_FALSE(spinner.spin([] { return false; }, Spinner::kSpin / 2));
  EXPECT_LT(spun, Spinner::kSpin);
}

TEST_F(SpinnerTest, BeginsAgainWhenWaitsGetShort) {
  wait(10'000, kMillisecond);
  wait(3 * Spinner::kSkipsMax, Spinner::kSpin / 2);
  EXPECT_EQ(wait(100, Spinner::kSpin / 2), 100u);
}

}  // namespace
}  // namespace aspen::rt
