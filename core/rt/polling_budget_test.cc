#include "core/rt/polling_budget.h"

#include <gtest/gtest.h>

#include "core/rt/spinner.h"

namespace aspen::rt {
namespace {

class PollingTest : public testing::Test, public Env {
 protected:
  TimeNs now() override {
    cpu += kMicrosecond;
    return time_ += kMicrosecond;
  }
  WallNs wall_now() override { return 0; }
  void random(void* /*out*/, size_t /*size*/) override {}

  // The share of its waits that a thread ends by polling, with an input at every `interval_us`.
  double polled_share(int interval_us, int work_us, bool exchanges) {
    constexpr int kInputs = 1000;
    int polled = 0;
    for (int input = 0; input < kInputs; ++input) {
      const TimeNs next = time_ + (interval_us * kMicrosecond);
      time_ += work_us * kMicrosecond;
      cpu += work_us * kMicrosecond;
      if (exchanges) note_own_request();
      polled += spinner_.spin([&] { return time_ >= next; }) ? 1 : 0;
      time_ = std::max(time_, next);
    }
    return static_cast<double>(polled) / kInputs;
  }

  void SetUp() override { cpu = 0; }

  static inline DurationNs cpu = 0;
  TimeNs time_ = kSecond;
  Spinner spinner_{*this, [] { return cpu; }};
};

TEST_F(PollingTest, ASubscriberSleepsBetweenMessages) {
  for (const int interval_us : {1000, 200, 100})
    EXPECT_LT(polled_share(interval_us, 25, false), 0.02) << interval_us;
}

TEST_F(PollingTest, ALoneCallerPollsUntilItsCallsEnd) {
  EXPECT_GT(polled_share(150, 3, true), 0.95);
  EXPECT_LT(polled_share(150, 3, false), 0.1);
}

TEST_F(PollingTest, ABusyThreadPollsThroughItsGaps) {
  EXPECT_GT(polled_share(500, 400, false), 0.85);
}

TEST_F(PollingTest, TheSwitchEndsAllPolling) {
  allow_polling(false);
  EXPECT_EQ(polled_share(50, 40, true), 0);
  allow_polling(true);
}

}  // namespace
}  // namespace aspen::rt
