// What a driver answers to whom while leaders come, go and close.
#include "core/base/buggify.h"
#include "core/raft/test_driver.h"

namespace aspen::raft {
namespace {

TEST_F(DriverTest, AFounderAppliesWhatIsProposedAndServesReads) {
  TestMember& one = founder();
  Answers answers;
  one.driver->propose("a", [&](Result<Bytes> reply) { answers.ok += reply.has_value() && *reply == "a"; });
  read(one, answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 2; }));
  EXPECT_EQ(answers.ok, 2u);
  EXPECT_EQ(one.machine.commands.back(), "a");
  EXPECT_FALSE(one.driver->empty());
}

TEST_F(DriverTest, WhatWaitsWhileTheDiskWorksSharesOneSync) {
  TestMember& one = founder();
  run_for(20 * kMillisecond);
  int before = one.disk.syncs;
  Answers answers;
  for (int i = 0; i < 1000; ++i) propose(one, "x", answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1000; }));
  EXPECT_EQ(answers.ok, 1000u);
  EXPECT_LE(one.disk.syncs - before, 3);
}

TEST_F(DriverTest, EveryMemberAppliesTheSame) {
  TestMember& one = group_of_three();
  Answers answers;
  for (int i = 0; i < 300; ++i) propose(one, fmt::format("{}", i), answers);
  read(one, answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 301; }));
  EXPECT_EQ(answers.ok, 301u);
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
}

TEST_F(DriverTest, RarePathsLoseNothing) {
  static std::atomic<uint64_t> asked;
  asked = 0;
  // On both threads of every member: a mixed counter instead of a generator.
  buggify_hook = [](const char*) { return (++asked * 0x9e3779b97f4a7c15) >> 62 == 0; };
  group_of_three();
  cut = {3};
  for (int i = 0; i < 30; ++i) put(fmt::format("alone {}", i));
  cut.clear();
  Answers answers;
  for (int i = 0; i < 300; ++i) {
    propose(member(1), fmt::format("{}", i), answers);
    read(member(1), answers);
  }
  EXPECT_TRUE(run_until([&] { return answers.total() == 600; }));
  EXPECT_GT(answers.ok, 300u);
  for (const Error& error : answers.errors) EXPECT_EQ(error.code, Code::OVERLOADED) << error.to_string();
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  EXPECT_GT(asked.load(), 1000u);
  put("at last");
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  for (const PeerId id : {1, 2, 3}) close(member(id));  // their threads read the hook
  buggify_hook = nullptr;
}

// The member that was cut off does not know it, and must not answer from what it has.
TEST_F(DriverTest, AReadThatNoMajorityConfirmsIsNotServed) {
  TestMember& one = group_of_three();
  put("x");
  cut = {1};
  Answers answers;
  read(one, answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1; }));
  EXPECT_EQ(answers.ok, 0u);
}

TEST_F(DriverTest, ALeaderWithALeaseServesReadsWhenNobodyHearsIt) {
  lease_reads = true;
  TestMember& one = group_of_three();
  put("x");
  bool served = false;
  for (int attempts = 0; attempts < 20 && !served; ++attempts) {  // a busy machine may be too late for it
    cut.clear();
    ASSERT_TRUE(run_until([&] { return one.driver->core().lease_end() > loop_.executor().now(); }));
    cut = {1};
    Answers answers;
    read(one, answers, ReadKind::lease);
    ASSERT_TRUE(run_until([&] { return answers.total() == 1; }));
    served = answers.ok == 1;
  }
  EXPECT_TRUE(served);
  run_for(70 * kMillisecond);
  Answers late;
  read(one, late, ReadKind::lease);
  EXPECT_TRUE(run_until([&] { return late.total() == 1; }));
  EXPECT_EQ(late.ok, 0u);
}

TEST_F(DriverTest, AChangeThatIsNotCommittedMayBeTakenBack) {
  TestMember& one = group_of_three();
  cut = {2, 3};
  auto members = one.driver->core().config().members;
  members.push_back({.peer = 4, .role = MemberRole::learner});
  one.driver->change_members(members, [](Result<>) {});
  run_for(10 * kMillisecond);
  EXPECT_EQ(one.driver->core().config().members.size(), 4u);
  EXPECT_EQ(one.driver->core().committed_config().members.size(), 3u);
  cut.clear();
  EXPECT_TRUE(run_until([&] { return one.driver->core().committed_config().members.size() == 4; }));
}

TEST_F(DriverTest, AFollowerTakesNeitherProposalsNorReadsNorChanges) {
  group_of_three();
  Answers answers;
  propose(member(2), "x", answers);
  read(member(2), answers);
  member(2).driver->change_members({}, [&](Result<> r) { answers.errors.push_back(r.error()); });
  ASSERT_EQ(answers.errors.size(), 3u);
  for (const Error& error : answers.errors) {
    EXPECT_EQ(error.code, Code::NOT_LEADER);
    EXPECT_EQ(error.applied, Applied::NO);
  }
}

TEST_F(DriverTest, ALeaderThatIsCutOffSaysMaybeAndTheCommandCanBeTriedElsewhere) {
  TestMember& one = group_of_three();
  cut = {1};
  Answers answers;
  propose(one, "lost", answers);
  Answers reads;
  read(one, reads);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1 && reads.total() == 1; }));
  ASSERT_EQ(answers.errors.size(), 1u);
  EXPECT_EQ(answers.errors[0].code, Code::NOT_LEADER);
  EXPECT_EQ(answers.errors[0].applied, Applied::MAYBE);
  ASSERT_EQ(reads.errors.size(), 1u);
  EXPECT_EQ(reads.errors[0].applied, Applied::NO);
  put("again");
  cut.clear();
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  auto& commands = member(2).machine.commands;
  EXPECT_EQ(std::count(commands.begin(), commands.end(), "lost"), 0);
  EXPECT_EQ(std::count(commands.begin(), commands.end(), "again"), 1);
}

TEST_F(DriverTest, LeadershipIsHandedOver) {
  TestMember& one = group_of_three();
  ASSERT_TRUE(one.driver->transfer_leadership(kNobody));
  EXPECT_TRUE(run_until([&] { return leader() != nullptr && leader() != &one; }));
  put("after");
}

TEST_F(DriverTest, TheLogStaysSmallAndIsOpenedAgainAsItWas) {
  log_entries_max = 32;
  TestMember& one = founder();
  for (int round = 0; round < 20; ++round) {
    Answers answers;
    for (int i = 0; i < 25; ++i) propose(one, fmt::format("{} {}", round, i), answers);
    ASSERT_TRUE(run_until([&] { return answers.ok == 25; }));
  }
  EXPECT_TRUE(run_until(
      [&] { return one.driver->core().last_index() - one.driver->core().first_index() < log_entries_max; }));
  auto before = one.machine.commands;
  close(one);
  Durable durable = stored(one);
  EXPECT_LE(durable.entries.size(), 2 * log_entries_max);
  EXPECT_GT(durable.snapshot.index, 400u);
  open(one);
  put("after");
  before.resize(one.machine.commands.size());
  EXPECT_EQ(one.machine.commands.back(), "after");
  EXPECT_TRUE(std::equal(before.begin(), before.begin() + 500, one.machine.commands.begin()));
}

TEST_F(DriverTest, ClosingAnswersWhatWaitsOnceAndKeepsWhatWasWritten) {
  TestMember& one = group_of_three();
  run_for(20 * kMillisecond);
  one.disk.hold(true);
  Answers answers;
  for (int i = 0; i < 100; ++i) propose(one, "x", answers);
  run_for(5 * kMillisecond);
  for (int i = 0; i < 100; ++i) propose(one, "y", answers);
  for (int i = 0; i < 10; ++i) read(one, answers);
  bool closed = false;
  one.driver->close([&] { closed = true; });
  EXPECT_EQ(answers.total(), 210u);
  EXPECT_EQ(answers.ok, 0u);
  for (const Error& error : answers.errors) EXPECT_EQ(error.code, Code::SHUTDOWN);
  Answers late;
  propose(one, "z", late);
  read(one, late);
  ASSERT_EQ(late.errors.size(), 2u);
  EXPECT_EQ(late.errors[0].applied, Applied::NO);
  run_for(20 * kMillisecond);
  EXPECT_FALSE(closed) << "closed before its write ended";
  one.disk.hold(false);
  EXPECT_TRUE(run_until([&] { return closed; }));
  one.driver.reset();
  put("after");
  EXPECT_EQ(answers.total(), 210u);
}

TEST_F(DriverTest, AStateThatDoesNotFitItsLogIsRefusedAsCorrupt) {
  TestMember& one = founder();
  put("a");
  put("b");
  close(one);
  auto refused = [&] {
    auto durable = Driver::load(*one.log, one.machine);
    return durable ? Code::OK : durable.error().code;
  };
  one.machine.set_applied(one.machine.applied() + 1);
  EXPECT_EQ(refused(), Code::CORRUPT);
  LogJournal::Batch batch{.group = kGroup, .writes = {}};
  batch.writes.push_back(
      {.compact = SnapshotMeta{.index = 2, .term = 1, .config = {.members = {as_member(1)}}, .time = 0}});
  ASSERT_TRUE(one.logs->write(std::span(&batch, 1)));
  one.machine.set_applied(1);
  EXPECT_EQ(refused(), Code::CORRUPT);
}

}  // namespace
}  // namespace aspen::raft
