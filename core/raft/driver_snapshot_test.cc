// Members that are brought forward by a snapshot.
#include "core/raft/limits.h"
#include "core/raft/test_driver.h"

namespace aspen::raft {
namespace {

TEST_F(DriverTest, ASnapshotThatIsNoLongerWantedIsNotInstalled) {
  TestMember& one = group_of_three();
  put("x");
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  TestMember& two = member(2);
  Message offer{.kind = MessageKind::snapshot,
                .from = 1,
                .to = 2,
                .term = one.driver->core().term(),
                .snapshot = one.driver->core().snapshot_meta(two.machine.applied())};
  std::shared_ptr<SnapshotSink> sink = *two.machine.restore(*offer.snapshot);
  std::optional<Result<>> verdict;
  two.driver->install_snapshot(offer, sink, [&](Result<> result) { verdict = result; });
  EXPECT_TRUE(run_until([&] { return verdict.has_value(); }));
  ASSERT_FALSE(*verdict);
  EXPECT_EQ(verdict->error().code, Code::UNAVAILABLE);
}

class FarBehind : public DriverTest {
 protected:
  // Member 3 hears nothing of 200 commands, of which the log keeps a few.
  void SetUp() override {
    log_entries_max = 32;
    group_of_three();
    cut = {3};
    for (int round = 0; round < 10; ++round) {
      Answers answers;
      for (int i = 0; i < 20; ++i) propose(member(1), fmt::format("{} {}", round, i), answers);
      ASSERT_TRUE(run_until([&] { return answers.total() == 20; }));
      ASSERT_EQ(answers.ok, 20u);
    }
    ASSERT_TRUE(run_until(
        [&] { return member(1).driver->core().first_index() > member(3).driver->core().last_index() + 1; }));
    snapshots_sent = 0;  // to one that is cut off
  }
  bool caught_up() {
    return run_until([&] { return same_everywhere(); });
  }
};

TEST_F(FarBehind, ALogIsKeptForAFollowerThatGetsASnapshot) {
  snapshots_wait = true;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return !snapshots_waiting.empty(); }));
  for (int i = 0; i < 300; ++i) put("meanwhile");
  snapshots_wait = false;
  for (auto& deliver : std::exchange(snapshots_waiting, {})) deliver();
  EXPECT_TRUE(caught_up());
  EXPECT_EQ(snapshots_sent, 1u);
}

// Also by one who has led before, and does not know what the follower gets.
TEST_F(FarBehind, ItIsOfferedOneSnapshotAtATime) {
  snapshots_wait = true;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return !snapshots_waiting.empty(); }));
  for (PeerId next : {2, 1}) {
    ASSERT_TRUE(run_until([&] { return leader() != nullptr; }));
    ASSERT_TRUE(run_until([&] { return leader()->driver->transfer_leadership(next).has_value(); }));
    ASSERT_TRUE(run_until([&] { return leader() == &member(next); }));
    run_for(100 * kMillisecond);
  }
  EXPECT_EQ(snapshots_sent, 2u);
  snapshots_wait = false;
  for (auto& deliver : std::exchange(snapshots_waiting, {})) deliver();
  EXPECT_TRUE(caught_up());
}

TEST_F(FarBehind, ItGetsASnapshotAndThenTheLog) {
  cut.clear();
  EXPECT_TRUE(caught_up());
  EXPECT_GE(snapshots_sent, 1u);
  Index after = member(3).machine.restored()->index + 1;
  // The snapshot may date from the time when it was cut off, so that it compacts the log behind it at once.
  EXPECT_TRUE(run_until([&] { return member(3).driver->core().first_index() >= after; }));
  put("after");
  EXPECT_TRUE(caught_up());
}

TEST_F(FarBehind, AStreamThatBreaksIsFollowedByOneThatGoesOnWhereItEnded) {
  snapshots_to_break = 2;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return snapshots_to_break == 1; }));
  put("meanwhile");
  EXPECT_TRUE(caught_up());
  const Index index = snapshots_began.at(0).index;
  EXPECT_EQ(snapshots_began, (std::vector<Began>{{index, 0}, {index, 1}, {index, 2}}));
}

// Else what was written while the stream was broken would have it begin with another copy.
TEST_F(FarBehind, TheLogIsKeptForACopyWhoseStreamBroke) {
  snapshots_to_break = 1;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return snapshots_to_break == 0; }));
  cut = {3};
  // What one that is there needs is kept anyway, and a log that could not be cut is left alone for a while.
  run_for(limits::kLogRoomPeriod + 200 * kMillisecond);
  for (size_t i = 0; i < 10 * log_entries_max; ++i) put("meanwhile");
  const Index index = snapshots_began.at(0).index;
  EXPECT_LE(member(1).driver->core().first_index(), index + 1);
  cut.clear();
  EXPECT_TRUE(caught_up());
  EXPECT_EQ(snapshots_began, (std::vector<Began>{{index, 0}, {index, 1}}));
}

TEST_F(FarBehind, ACopyThatTheLogHasOutrunIsNotSentAgain) {
  snapshots_to_break = 1;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return snapshots_to_break == 0; }));
  const Index index = snapshots_began.at(0).index;
  cut = {3};
  while (member(1).driver->core().first_index() <= index + 1) put("more");
  cut.clear();
  EXPECT_TRUE(caught_up());
  EXPECT_GT(snapshots_began.at(1).index, index);
  EXPECT_EQ(snapshots_began.at(1).chunk, 0u);
  EXPECT_EQ(snapshots_began.size(), 2u);
}

TEST_F(FarBehind, ACopyThatFoundNoRoomIsNotSentAgain) {
  member(3).machine.fail_finish = Error(Code::OVERLOADED, "the disk is full");
  cut.clear();
  ASSERT_TRUE(run_until([&] { return !snapshots_began.empty(); }));
  put("meanwhile");
  EXPECT_TRUE(run_until([&] { return snapshots_began.back().index > snapshots_began.front().index; }));
}

TEST_F(FarBehind, AnotherLeaderBeginsAnew) {
  snapshots_to_break = 1;
  cut.clear();
  ASSERT_TRUE(run_until([&] { return snapshots_to_break == 0; }));
  cut = {3};
  ASSERT_TRUE(run_until([&] { return member(1).driver->transfer_leadership(2).has_value(); }));
  ASSERT_TRUE(run_until([&] { return member(2).driver->core().role() == Role::leader; }));
  cut.clear();
  EXPECT_TRUE(caught_up());
  EXPECT_EQ(snapshots_began.at(1).chunk, 0u);
}

TEST_F(FarBehind, ASnapshotThatIsRefusedAsDamagedHarmsNobody) {
  member(3).machine.fail_finish = Error(Code::CORRUPT, "a chunk is damaged");
  cut.clear();
  // Others may be refused before it.
  EXPECT_TRUE(run_until([&] {
    return std::ranges::any_of(snapshot_verdicts,
                               [](const Result<>& v) { return !v && v.error().code == Code::CORRUPT; });
  }));
  EXPECT_FALSE(member(3).driver->failure());
  member(3).machine.fail_finish.reset();
  EXPECT_TRUE(caught_up());
}

TEST_F(FarBehind, ADiskThatFailsWhileTheStateIsReplacedStopsTheMember) {
  member(3).machine.fail_finish = Error(Code::IO, "the disk is broken");
  cut.clear();
  ASSERT_TRUE(run_until([&] { return member(3).driver->failure().has_value(); }));
  EXPECT_EQ(member(3).failures.size(), 1u);
  put("the others go on");
}

TEST_F(FarBehind, OnlyTheLeadersSnapshotIsTaken) {
  Message offer{.kind = MessageKind::snapshot,
                .from = 2,
                .to = 3,
                .term = member(3).driver->core().term(),
                .snapshot = member(1).driver->core().snapshot_meta(member(1).machine.applied())};
  cut.clear();
  ASSERT_TRUE(run_until([&] { return member(3).driver->core().leader() == 1; }));
  offer.snapshot->index += 1000;
  offer.term = member(3).driver->core().term();
  auto sink = member(3).driver->receive_snapshot(offer);
  ASSERT_FALSE(sink);
  EXPECT_EQ(sink.error().code, Code::UNAVAILABLE);
}

TEST_F(FarBehind, ACrashBetweenTheRestoreAndTheLogsResetIsRepairedWhenOpened) {
  member(3).machine.finished = [&] { member(3).disk.fail_writes = true; };
  cut.clear();
  ASSERT_TRUE(run_until([&] { return member(3).driver->failure().has_value(); }));
  member(3).machine.finished = [] {};
  EXPECT_FALSE(snapshot_verdicts.at(0));
  close(member(3));
  member(3).disk.fail_writes = false;
  ASSERT_LT(stored(member(3)).snapshot.index, member(3).machine.applied());
  open(member(3));
  EXPECT_EQ(member(3).driver->core().first_index(), member(3).machine.restored()->index + 1);
  EXPECT_TRUE(caught_up());
}

TEST_F(FarBehind, AnInstallThatWaitsForAWriteThatFailsIsAnswered) {
  TestMember& three = member(3);
  three.disk.hold(true);
  // A new term has to be written before the snapshot can be installed.
  Message offer{.kind = MessageKind::snapshot,
                .from = 1,
                .to = 3,
                .term = three.driver->core().term() + 1,
                .snapshot = member(1).driver->core().snapshot_meta(member(1).machine.applied())};
  auto sink = three.driver->receive_snapshot(offer);
  ASSERT_TRUE(sink) << sink.error().to_string();
  run_for(5 * kMillisecond);
  std::vector<Result<>> installed;
  three.driver->install_snapshot(offer, sink->sink, [&](Result<> r) { installed.push_back(r); });
  run_for(5 * kMillisecond);
  EXPECT_TRUE(three.driver->replacing());
  ASSERT_TRUE(installed.empty());
  three.disk.fail_writes = true;
  three.disk.hold(false);
  EXPECT_TRUE(run_until([&] { return !installed.empty(); }));
  EXPECT_EQ(installed.at(0).error().code, Code::IO);
  EXPECT_TRUE(three.driver->failure());
  EXPECT_FALSE(three.machine.restored());
  close(three);
}

TEST_F(DriverTest, ClosingWhileASnapshotIsInstalledFinishesIt) {
  log_entries_max = 16;
  group_of_three();
  cut = {3};
  Answers answers;
  for (int i = 0; i < 100; ++i) propose(member(1), "x", answers);
  ASSERT_TRUE(run_until([&] { return member(1).driver->core().first_index() > 50; }));
  cut.clear();
  ASSERT_TRUE(run_until([&] { return member(3).driver->replacing() || member(3).machine.restored(); }));
  close(member(3));
  ASSERT_TRUE(member(3).machine.restored());
  EXPECT_EQ(stored(member(3)).snapshot.index, member(3).machine.restored()->index);
  open(member(3));
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
}

}  // namespace
}  // namespace aspen::raft
