#include "core/backup/new_history.h"

#include <gtest/gtest.h>

namespace aspen::node {
namespace {

constexpr WallNs kSomeDay = 1'800'000'000 * kSecond;
constexpr DurationNs kOneDay = 86'400 * kSecond;
constexpr RevisionRange kNamedRange{kNamedRevisionsBegin, kNamedRevisionsApart, uint64_t{1} << 36};

TEST(NewHistory, ALaterRestoreBeginsAboveAllThatAnEarlierOneHasWritten) {
  for (const RevisionRange& range : {kDefaultStoreRange, kNamedRange}) {
    const auto restore = [&](uint64_t written, WallNs saved, WallNs now) {
      return restored_revision(range, range.first + written, {saved, now});
    };
    const uint64_t first = restore(5000, kSomeDay, kSomeDay + kOneDay);
    EXPECT_GE(first, range.first + 5000 + range.leap);
    const WallNs later = kSomeDay + kOneDay + (10 * kSecond);
    EXPECT_GT(restore(5000, kSomeDay, later), first + 40'000);
    EXPECT_GT(restore(10, kSomeDay - kOneDay, later), first + 40'000);
    EXPECT_GT(restore(9000, kSomeDay + kSecond, later), first + 40'000);
    EXPECT_GE(restored_revision(range, first + 1, {later, later}), first + 1 + range.leap);
  }
}

TEST(NewHistory, AFallbackToAnOlderBackupBeginsAboveTheRestoreOfANewerOne) {
  const uint64_t first = restored_revision(kDefaultStoreRange, 5000, {kSomeDay, kSomeDay + kSecond});
  const uint64_t second = restored_revision(kDefaultStoreRange, first + 5000,
                                            {kSomeDay + (2 * kSecond), kSomeDay + (3 * kSecond)});
  EXPECT_GT(second, first + 100'000);
  EXPECT_GT(restored_revision(kDefaultStoreRange, 5000, {kSomeDay, kSomeDay + (4 * kSecond)}),
            second + 100'000);
}

TEST(NewHistory, AWrongClockStillGivesALeapWithinTheRange) {
  for (const WallNs now : {WallNs{0}, kSomeDay + (36'500 * kOneDay)}) {
    const uint64_t saved = kNamedRange.first + 7;
    const uint64_t revision = restored_revision(kNamedRange, saved, module::Gap::between(kSomeDay, now));
    EXPECT_GE(revision, saved + kNamedRange.leap);
    EXPECT_LT(revision, kNamedRange.first + (kNamedRange.size / 2));
  }
}

}  // namespace
}  // namespace aspen::node
