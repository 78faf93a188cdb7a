#include "core/modules/daemon/daemon_problems.h"

#include <gmock/gmock.h>

namespace aspen::daemon {
namespace {

TEST(DaemonProblems, TheWorstAreNamed) {
  DaemonProblems found;
  found.add("fine", "running", "");
  found.add("done", "exited", "");
  EXPECT_TRUE(found.diagnosis(Result<>()).problems.empty());
  for (int i = 0; i < 30; ++i)
    found.add(fmt::format("clock{}", i), "running", fmt::format("clock{} differed", i));
  for (const char* phase : {"recovering", "stuck", "exited", "failing", "diverged"})
    found.add(phase, phase, phase);
  const auto problems = found.diagnosis(Result<>()).problems;
  ASSERT_EQ(problems.size(), kDaemonsNamedMax + 1);
  EXPECT_EQ(problems.front().detail, "diverged");
  EXPECT_EQ(problems[kDaemonsNamedMax - 1].detail, "clock14 differed");
  EXPECT_EQ(problems.back().detail, "more daemons have problems: 35 in all");
  for (size_t i = 0; i < problems.size(); ++i) EXPECT_EQ(problems[i].failure, i < 3) << i;

  const module::Counters gauges = found.gauges();
  EXPECT_EQ(gauges.size(), 8 + kDaemonsNamedMax);
  EXPECT_EQ(gauges.at("differed"), 30U);
  for (const char* key : {"diverged", "failing", "fatal", "stuck", "unhosted", "problem daemon=stuck"})
    EXPECT_EQ(gauges.at(key), 1U) << key;
}

TEST(DaemonProblems, ThoseThatWereNotListedAreNotCalledFine) {
  EXPECT_EQ(DaemonProblems().diagnosis({}).summary, "not checked without a quorum");
  const module::Diagnosis denied = DaemonProblems().diagnosis(Result<>(fail(Code::PERMISSION_DENIED, "no")));
  EXPECT_THAT(denied.summary, testing::HasSubstr("not checked: the ticket"));
  EXPECT_TRUE(denied.problems.empty());
  const module::Diagnosis slow =
      DaemonProblems().diagnosis(Result<>(fail(Code::DEADLINE_EXCEEDED, "too slow")));
  EXPECT_EQ(slow.problems.at(0).detail, "only 0 daemons were checked: too slow");
}

}  // namespace
}  // namespace aspen::daemon
