#include "core/modules/jobs/replay.h"

#include <gtest/gtest.h>

namespace aspen::jobs {
namespace {

using enum board::StepRole;

StepState step(Replay& replay, const std::string& name, board::StepRole role,
               std::optional<Value> recorded = {}, bool revoked = false) {
  return replay.decide(replay.begin(name, role), role, std::move(recorded), revoked);
}

TEST(Replay, ReplaysRecordedStepsAndRunsTheOthersOnce) {
  Replay replay(false);
  const StepState first = step(replay, "a", compensable, Value{"1", true});
  EXPECT_TRUE(first.recorded && first.json && first.data == "1");
  EXPECT_EQ(replay.end("1 a"), std::nullopt);
  EXPECT_EQ(step(replay, "b", plain).key, "1 b");
  EXPECT_EQ(step(replay, "a", compensable).key, "2 a");
  EXPECT_EQ(replay.end("2 a"), compensable);
  EXPECT_EQ(replay.end("2 a"), std::nullopt);
  EXPECT_TRUE(step(replay, "c", plain, {}, true).stop);
  EXPECT_TRUE(step(replay, "1 a", compensation).stop);
  EXPECT_EQ(replay.next_compensation().key, "");
}

TEST(Replay, CompensatesRecordedStepsLastFirstWithTheirRecordedValues) {
  Replay replay(true);
  step(replay, "a", compensable, Value{"1", true});
  step(replay, "b", plain, Value{"2"});
  step(replay, "a", compensable, Value{"3"});
  EXPECT_TRUE(step(replay, "c", compensable).stop);

  replay.compensated("1 a");  // out of order, so it skips nothing
  for (const Compensation& expected : {Compensation{"2 a", "3", false}, Compensation{"1 a", "1", true}}) {
    const Compensation next = replay.next_compensation();
    EXPECT_EQ(std::tie(next.key, next.data, next.json), std::tie(expected.key, expected.data, expected.json));
    EXPECT_TRUE(step(replay, next.key, compensation, {}, true).stop);
    EXPECT_EQ(step(replay, next.key, compensation).key, "undo " + expected.key);
    EXPECT_EQ(replay.end("undo " + next.key), compensation);
    replay.compensated(next.key);
  }
  EXPECT_EQ(replay.next_compensation().key, "");
}

}  // namespace
}  // namespace aspen::jobs
