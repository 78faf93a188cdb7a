#include "core/kv/history_holds.h"

#include <gtest/gtest.h>

namespace aspen::kv {
namespace {

TEST(HistoryHolds, TheOldestCountsUntilItLapses) {
  HistoryHolds holds;
  holds.hold(5, 0);
  holds.hold(7, 0);
  holds.hold(9, 10 * kSecond);
  EXPECT_EQ(holds.compactable(100, HistoryHolds::kLapseTime - 1), 5);
  EXPECT_EQ(holds.compactable(100, HistoryHolds::kLapseTime + kSecond), 9);
  EXPECT_EQ(holds.compactable(100, 2 * HistoryHolds::kLapseTime), 100);
}

TEST(HistoryHolds, NoRenewalKeepsMuchMoreThanAnHour) {
  HistoryHolds holds;
  uint64_t applied = 100;
  for (TimeNs now = 0; now < 3 * limits::kBranchHoldTime; now += kSecond, ++applied) {
    holds.sample(applied, now);
    holds.hold(100, now);
    const DurationNs kept = static_cast<DurationNs>(applied - holds.compactable(applied, now)) * kSecond;
    ASSERT_GE(kept, std::min(now, limits::kBranchHoldTime));
    ASSERT_LE(kept, limits::kBranchHoldTime + (120 * kSecond));
  }
}

}  // namespace
}  // namespace aspen::kv
