#include "core/modules/jobs/unordered/replay.h"

#include <gtest/gtest.h>

namespace aspen::jobs {
namespace {

using enum board::StepRole;

Replay replay_of(bool compensating, const std::map<std::string, Value>& steps) {
  Replay replay(compensating);
  for (const auto& [key, value] : steps) replay.load(key, value);
  replay.end_loading();
  return replay;
}

StepState step(Replay& replay, const std::string& name, board::StepRole role, bool revoked = false) {
  return replay.decide(replay.begin(name, role), role, revoked);
}

TEST(Replay, ReplaysRecordedStepsAndRunsTheOthersOnce) {
  Replay replay = replay_of(false, {{"1 a", {"1", true}}});
  const StepState first = step(replay, "a", compensable);
  EXPECT_TRUE(first.recorded && first.json && first.data == "1");
  EXPECT_EQ(replay.end("1 a"), std::nullopt);
  EXPECT_EQ(step(replay, "b", plain).key, "1 b");
  EXPECT_EQ(step(replay, "a", compensable).key, "2 a");
  EXPECT_EQ(replay.end("2 a"), compensable);
  EXPECT_EQ(replay.end("2 a"), std::nullopt);
  EXPECT_TRUE(step(replay, "c", plain, true).stop);
  EXPECT_TRUE(step(replay, "1 a", compensation).stop);
  EXPECT_EQ(replay.next_compensation().key, "");
  EXPECT_EQ(replay.leave_open(), std::vector<std::string>{"\topen 1 b"});
  EXPECT_TRUE(replay.leave_open().empty());
}

TEST(Replay, CompensatesRecordedStepsLastFirstWithTheirRecordedValues) {
  Replay replay = replay_of(true, {{"1 a", {"1", true}}, {"1 b", {"2"}}, {"2 a", {"3"}}});
  EXPECT_TRUE(step(replay, "added", compensable).skipped);
  step(replay, "a", compensable);
  step(replay, "b", plain);
  step(replay, "a", compensable);
  EXPECT_TRUE(step(replay, "c", compensable).stop);

  replay.compensated("1 a");  // out of order, so it skips nothing
  for (const Compensation& expected : {Compensation{"2 a", "3", false}, Compensation{"1 a", "1", true}}) {
    const Compensation next = replay.next_compensation();
    EXPECT_EQ(std::tie(next.key, next.data, next.json), std::tie(expected.key, expected.data, expected.json));
    EXPECT_TRUE(step(replay, next.key, compensation, true).stop);
    EXPECT_EQ(step(replay, next.key, compensation).key, "undo " + expected.key);
    EXPECT_EQ(replay.end("undo " + next.key), compensation);
    replay.compensated(next.key);
  }
  EXPECT_EQ(replay.next_compensation().key, "");
}

TEST(Replay, OnlyAnOpenOrRenamedStepMayComeBeforeRecordedOnes) {
  Replay replay = replay_of(false, {{"\topen 1 slow", {}}, {"1 charge", {"7"}}});
  EXPECT_FALSE(replay.overtakes("1 slow"));
  EXPECT_TRUE(replay.overtakes("1 pay"));
  replay.rename("charge", "pay");
  EXPECT_FALSE(replay.overtakes("1 pay"));
  EXPECT_EQ(step(replay, "pay", plain).data, "7");
  EXPECT_FALSE(step(replay, "slow", plain).recorded);
  EXPECT_EQ(step(replay, "pay", plain).key, "2 pay");
}

TEST(Replay, AWaitForAnUpgradeIsNoStepOfTheCode) {
  EXPECT_FALSE(replay_of(false, {{std::string(board::kUpgradeKey), {}}}).overtakes("1 a"));
}

TEST(Replay, NamesTheEnginesStepsInWords) {
  EXPECT_EQ(Replay::describe("1 \tcontinue"), "continue_as_new");
  EXPECT_EQ(Replay::describe("\topen 2 \tsignal go"), "the wait for signal \"go\"");
}

TEST(Replay, AVersionIsFalseForARunThatPassedItAndStopsOlderCodeOtherwise) {
  std::optional<Value> record;
  Replay old = replay_of(false, {{"1 a", {}}});
  EXPECT_FALSE(old.version("v", record));
  step(old, "a", plain);
  EXPECT_FALSE(old.version("v", record) || record);
  EXPECT_TRUE(old.version("w", record));

  Replay without = replay_of(false, {{"1 a", {}}, {"\tversion w", record.value()}});
  step(without, "a", plain);
  EXPECT_TRUE(without.overtakes("1 b"));
  Replay removed = replay_of(false, {{"1 a", {}}, {"\tversion w", record.value()}, {"1 b", {}}});
  step(removed, "a", plain);
  step(removed, "b", plain);
  EXPECT_FALSE(removed.overtakes("1 c"));
}

}  // namespace
}  // namespace aspen::jobs
