// Members whose disks are slow, full, or fail.
#include "core/raft/limits.h"
#include "core/raft/test_driver.h"

namespace aspen::raft {
namespace {

TEST_F(DriverTest, NoFollowerAcknowledgesWhatItsDiskHolds) {
  TestMember& one = group_of_three();
  cut = {3};
  put("x");
  member(2).disk.hold(true);
  Answers answers;
  propose(one, "y", answers);
  run_for(40 * kMillisecond);
  EXPECT_EQ(answers.ok, 0u);
  member(2).disk.hold(false);
  EXPECT_TRUE(run_until([&] { return answers.ok == 1; }));
}

TEST_F(DriverTest, WhatMakesRoomIsTakenWhileTheDiskIsNearlyFull) {
  TestMember& one = founder();
  one.machine.room_for_data = 0;
  auto propose = [&](Driver::Adds adds) {
    std::optional<Result<Bytes>> answer;
    one.driver->propose("x", [&](Result<Bytes> reply) { answer = std::move(reply); }, adds);
    EXPECT_TRUE(run_until([&] { return answer.has_value(); }));
    return *std::move(answer);
  };
  const Result<Bytes> refused = propose(Driver::Adds::data);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::OVERLOADED);
  EXPECT_TRUE(propose(Driver::Adds::nothing));
  one.machine.has_room = false;
  EXPECT_TRUE(propose(Driver::Adds::nothing));
  EXPECT_FALSE(propose(Driver::Adds::data));
}

TEST_F(DriverTest, WhatIsUnderWayCountsAgainstTheRoomForData) {
  TestMember& one = founder();
  one.machine.room_for_data = 10'000;
  one.machine.is_ready = false;
  Answers answers;
  for (int i = 0; i < 12; ++i) propose(one, Bytes(1000, 'x'), answers);
  EXPECT_GE(answers.errors.size(), 2u);
  EXPECT_LE(answers.errors.size(), 4u);
  one.machine.is_ready = true;
  EXPECT_TRUE(run_until([&] { return answers.total() == 12; }));
  propose(one, Bytes(5000, 'x'), answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 13; }));
  EXPECT_LE(answers.errors.size(), 4u);
}

TEST_F(DriverTest, DataNeedsRoomOnAMajority) {
  TestMember& one = group_of_three();
  member(2).machine.room_for_data = 0;
  member(3).machine.room_for_data = 500;
  ASSERT_TRUE(run_until([&] { return one.driver->little_room() == 500u; }));
  Answers answers;
  propose(one, Bytes(1000, 'x'), answers);
  ASSERT_TRUE(run_until([&] { return answers.total() == 1; }));
  ASSERT_EQ(answers.errors.size(), 1u);
  bool erased = false;
  one.driver->propose(
      Bytes(1000, 'x'), [&](const Result<Bytes>& reply) { erased = reply.has_value(); },
      Driver::Adds::nothing);
  EXPECT_TRUE(run_until([&] { return erased; }));
  member(3).machine.room_for_data = SIZE_MAX;
  ASSERT_TRUE(run_until([&] { return !one.driver->core().followers_room(); }));
  propose(one, Bytes(1000, 'x'), answers);
  EXPECT_TRUE(run_until([&] { return answers.ok == 1; }));
  cut = {3};
  ASSERT_TRUE(run_until([&] { return one.driver->core().followers_room() == 0u; }));
  EXPECT_FALSE(one.driver->little_room()) << "history would go for a pause";
  EXPECT_TRUE(run_until([&] { return one.driver->little_room() == 0u; }));
}

TEST_F(DriverTest, TheRoomOfAFollowerThatIsBehindIsNoHelp) {
  log_bytes_max = 100'000;
  TestMember& one = group_of_three();
  member(3).machine.has_room = false;  // it answers, and soon takes no entries
  for (int i = 0; i < 20; ++i) put(Bytes(10'000, 'x'));
  member(2).machine.room_for_data = 500;
  EXPECT_TRUE(run_until([&] { return one.driver->core().followers_room() == 500u; }));
  // Its want of room counts all the same.
  member(3).machine.room_for_data = 0;
  cut = {2};
  EXPECT_TRUE(run_until([&] { return one.driver->core().followers_room() == 0u; }));
}

TEST_F(DriverTest, TheLogOfAFollowerLeavesItsStateTheLastRoom) {
  log_bytes_max = 100'000;
  group_of_three();
  TestMember& follower = member(3);
  follower.machine.has_room = false;
  const Index before = follower.driver->core().last_index();
  for (int i = 0; i < 20; ++i) put(Bytes(10'000, 'x'));
  EXPECT_LE(follower.driver->core().last_index(), before + 10);
  follower.machine.has_room = true;
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
}

// Its log would take all the room there is, and with it the other groups'.
TEST_F(DriverTest, AStateThatIsNeverSavedStopsCommandsAndNotTheGroup) {
  log_bytes_max = 10'000;
  TestMember& one = founder();
  one.machine.is_saved = false;
  const Bytes command(1000, 'x');
  std::optional<Error> refused;
  auto fill = [&](int count) {
    for (int i = 0; i < count && !refused; ++i) {
      bool done = false;
      one.driver->propose(command, [&](const Result<Bytes>& reply) {
        if (!reply) refused = reply.error();
        done = true;
      });
      ASSERT_TRUE(run_until([&] { return done; }));
    }
  };
  fill(1000);
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->code, Code::OVERLOADED);
  EXPECT_NE(refused->message.find("until the state"), std::string::npos) << refused->message;
  EXPECT_FALSE(one.driver->failure());
  one.machine.is_saved = true;
  while (refused) {
    refused.reset();
    fill(1);
    run_for(kMillisecond);
  }
}

TEST_F(DriverTest, AFollowerWhoseStateIsNeverSavedTakesOnlySoMuch) {
  log_bytes_max = 10'000;
  TestMember& one = group_of_three();
  TestMember& follower = member(3);
  follower.machine.is_saved = false;
  for (int i = 0; i < 500; ++i) put(Bytes(1000, 'x'));
  EXPECT_LT(follower.driver->core().log_size_bytes(), 30 * log_bytes_max);
  EXPECT_GT(one.driver->core().commit(), 500u);
  follower.machine.is_saved = true;
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
}

TEST_F(DriverTest, AStateMachineThatIsBehindDoesNotStopTheLog) {
  TestMember& one = group_of_three();
  one.machine.is_ready = false;
  Answers answers;
  propose(one, "x", answers);
  EXPECT_TRUE(run_until([&] { return member(2).machine.commands.back() == "x"; }));
  EXPECT_EQ(answers.total(), 0u);
  one.machine.is_ready = true;
  EXPECT_TRUE(run_until([&] { return answers.ok == 1; }));
  EXPECT_EQ(one.machine.commands.back(), "x");
}

TEST_F(DriverTest, APrefetchDelaysOnlyApplying) {
  TestMember& one = group_of_three();
  rt::ThreadLane lane(loop_);
  one.driver->prefetch_on(lane);
  one.machine.disk_answers = false;
  Answers answers;
  for (const char* command : {"x", "y"}) {
    propose(one, command, answers);
    EXPECT_TRUE(run_until([&] { return member(2).machine.commands.back() == command; }));
  }
  EXPECT_EQ(answers.total(), 0u);
  one.machine.disk_answers = true;
  one.machine.disk_answers.notify_all();
  EXPECT_TRUE(run_until([&] { return answers.ok == 2; }));
  EXPECT_EQ(one.machine.commands.back(), "y");
  close(one);
}

// What was committed before is answered by this member all the same.
TEST_F(DriverTest, ALeaderWhoseStateMachineHangsLetsAnotherLead) {
  TestMember& one = group_of_three();
  one.machine.is_ready = false;
  Answers answers;
  propose(one, "x", answers);
  ASSERT_TRUE(run_until([&] { return leader() != nullptr && leader() != &one; }));
  EXPECT_NE(one.driver->trouble().find("taken no command"), std::string::npos) << one.driver->trouble();
  put("y");
  EXPECT_EQ(answers.total(), 0u);
  one.machine.is_ready = true;
  EXPECT_TRUE(run_until([&] { return answers.ok == 1 && same_everywhere(); }));
  EXPECT_TRUE(run_until([&] { return one.driver->trouble().empty(); }));
}

TEST_F(DriverTest, ALeaderWhoseDiskHangsLetsAnotherLead) {
  TestMember& one = group_of_three();
  put("x");
  one.disk.hold(true);
  Answers answers;
  propose(one, "y", answers);
  ASSERT_TRUE(run_until([&] { return leader() != nullptr && leader() != &one; }));
  EXPECT_NE(one.driver->trouble().find("a write to the log"), std::string::npos) << one.driver->trouble();
  put("z");
  one.disk.hold(false);
  EXPECT_TRUE(run_until([&] { return same_everywhere() && one.driver->trouble().empty(); }));
  EXPECT_EQ(std::ranges::count(one.machine.commands, "y"), 1);
}

TEST_F(DriverTest, AMemberWhoseStateMachineIsFarBehindTakesNoMoreEntries) {
  TestMember& one = founder();
  one.machine.is_ready = false;
  Answers answers;
  EXPECT_TRUE(run_until([&] {
    if (answers.errors.empty()) propose(one, Bytes(limits::kProposalsQueuedBytesMax / 16, 'x'), answers);
    return !answers.errors.empty();
  }));
  EXPECT_EQ(answers.errors.at(0).code, Code::OVERLOADED) << answers.errors[0].to_string();
  EXPECT_EQ(answers.errors[0].applied, Applied::NO);
  one.machine.is_ready = true;
  put("later");
}

TEST_F(DriverTest, ManyCommandsAreAppliedInSteps) {
  TestMember& one = founder();
  one.machine.is_ready = false;
  Answers answers;
  for (int i = 0; i < 5000; ++i) propose(one, "x", answers);
  EXPECT_TRUE(run_until([&] { return one.driver->core().commit() > 5000; }));
  one.machine.is_ready = true;
  EXPECT_TRUE(run_until([&] { return answers.ok == 5000; }));
  EXPECT_LT(one.machine.most_applied, 5000u);
}

// It stops taking commands while its journal has room for what must be written, and goes on when there is
// more.
TEST_F(DriverTest, ANearlyFullDiskRefusesCommandsAndNothingElse) {
  TestMember& one = founder();
  run_for(20 * kMillisecond);
  one.disk.memory.bytes_max = 0;
  put(Bytes(36u << 10, 'x'));
  Answers answers;
  EXPECT_TRUE(run_until([&] {
    if (one.logs->short_of_room()) propose(one, "x", answers);
    return !answers.errors.empty();
  }));
  EXPECT_EQ(answers.errors.at(0).code, Code::OVERLOADED) << answers.errors[0].to_string();
  EXPECT_EQ(answers.errors[0].applied, Applied::NO);
  Answers reads;
  read(one, reads);
  EXPECT_TRUE(run_until([&] { return reads.ok == 1; }));
  EXPECT_FALSE(one.driver->failure());
  one.disk.memory.bytes_max = ~uint64_t{0};
  EXPECT_TRUE(run_until([&] { return !one.logs->short_of_room(); }));
  put("later");
}

TEST_F(DriverTest, AFollowerWithANearlyFullDiskTakesNoEntriesAndCatchesUp) {
  group_of_three();
  TestMember& three = member(3);
  three.disk.memory.bytes_max = 0;
  put(Bytes(36u << 10, 'x'));
  EXPECT_TRUE(run_until([&] { return three.logs->short_of_room(); }));
  put("later");
  Index taken = three.driver->core().last_index();
  put("and later");
  EXPECT_EQ(three.driver->core().last_index(), taken);
  EXPECT_FALSE(three.driver->failure());
  three.disk.memory.bytes_max = ~uint64_t{0};
  EXPECT_TRUE(run_until([&] { return same_everywhere() && three.machine.commands.back() == "and later"; }));
}

TEST_F(DriverTest, ALeaderWithANearlyFullDiskLetsAnotherLead) {
  TestMember& one = group_of_three();
  one.disk.memory.bytes_max = 0;
  put(Bytes(36u << 10, 'x'));
  ASSERT_TRUE(run_until([&] { return leader() != nullptr && leader() != &one; }));
  EXPECT_NE(one.driver->trouble().find("nearly full"), std::string::npos) << one.driver->trouble();
  put("later");
  // The leader hears of it.
  EXPECT_TRUE(
      run_until([&] { return leader() != nullptr && leader()->driver->status().progress[1].reluctant; }));
  // Nor does it take over, for as long as others can.
  ASSERT_TRUE(leader()->driver->transfer_leadership(1));
  put("and later");
  EXPECT_NE(leader(), &one);
  one.disk.memory.bytes_max = ~uint64_t{0};
  EXPECT_TRUE(run_until([&] { return same_everywhere() && one.driver->trouble().empty(); }));
}

TEST_F(DriverTest, ASlowMemberLeadsWhenItIsChosen) {
  group_of_three();
  TestMember& two = member(2);
  for (PeerId id : {2, 3}) member(id).writer->standing().slow = true;
  run_for(100 * kMillisecond);
  ASSERT_TRUE(leader()->driver->status().progress[2].reluctant);
  ASSERT_TRUE(leader()->driver->transfer_leadership(2));
  EXPECT_TRUE(run_until([&] { return leader() == &two; }));
  put("the former leader does not take over again");
  run_for(300 * kMillisecond);
  EXPECT_EQ(leader(), &two);
}

// It is written when there is room again, and this member is none that failed.
TEST_F(DriverTest, ABurstThatTheDiskHasNoRoomForWaits) {
  TestMember& one = group_of_three();
  one.disk.memory.bytes_max = 0;
  Answers answers;
  for (int i = 0; i < 20; ++i) propose(one, Bytes(30u << 10, 'x'), answers);
  ASSERT_TRUE(run_until([&] { return leader() != nullptr && leader() != &one; }));
  EXPECT_FALSE(one.driver->failure());
  EXPECT_NE(one.driver->trouble().find("nearly full"), std::string::npos) << one.driver->trouble();
  put("later");
  one.disk.memory.bytes_max = ~uint64_t{0};
  EXPECT_TRUE(run_until([&] { return same_everywhere() && one.driver->trouble().empty(); }));
  EXPECT_EQ(answers.total(), 20u);
}

TEST_F(DriverTest, AMemberThatWaitsForRoomCanBeClosed) {
  TestMember& one = founder();
  one.disk.memory.bytes_max = 0;
  Answers answers;
  for (int i = 0; i < 20; ++i) propose(one, Bytes(30u << 10, 'x'), answers);
  run_for(50 * kMillisecond);
  EXPECT_EQ(answers.total(), 0u);
  close(one);
  ASSERT_EQ(answers.errors.size(), 20u);
  EXPECT_EQ(answers.errors[0].code, Code::SHUTDOWN) << answers.errors[0].to_string();
  EXPECT_TRUE(one.failures.empty());
  one.disk.memory.bytes_max = ~uint64_t{0};
  open(one);
  put("later");
}

TEST_F(DriverTest, APausedProcessDoesNotBlameItsDisk) {
  TestMember& one = founder();
  put("x");
  one.disk.hold(true);
  Answers answers;
  propose(one, "y", answers);
  run_for(5 * kMillisecond);
  env_.jump(2 * kSecond);
  run_for(5 * kMillisecond);
  EXPECT_EQ(one.driver->trouble(), "");
  EXPECT_EQ(answers.total(), 0u);
  one.disk.hold(false);
  EXPECT_TRUE(run_until([&] { return answers.ok == 1; }));
}

TEST_F(DriverTest, WhoWasPausedHearsTheOthersFirst) {
  TestMember& first = group_of_three();
  const Term term = first.driver->status().term;
  for (int i = 0; i < 5; ++i) {
    env_.jump(400 * kMillisecond);
    run_for(30 * kMillisecond);
  }
  EXPECT_EQ(first.driver->core().role(), Role::leader);
  EXPECT_EQ(first.driver->status().term, term);
}

TEST_F(DriverTest, AStateWithoutRoomRefusesCommandsAndIsRead) {
  TestMember& one = founder();
  put("x");
  one.machine.has_room = false;
  Answers answers, reads;
  propose(one, "y", answers);
  read(one, reads);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1 && reads.ok == 1; }));
  EXPECT_EQ(answers.errors.at(0).code, Code::OVERLOADED);
  one.machine.has_room = true;
  put("z");
}

TEST_F(DriverTest, AStateThatFindsItsDiskFullIsFlushedLater) {
  log_entries_max = 16;
  TestMember& one = founder();
  one.machine.fail_code = Code::OVERLOADED;
  one.machine.fail_flush = true;
  for (int i = 0; i < 40; ++i) put("x");
  EXPECT_EQ(one.driver->core().first_index(), 1u);
  one.machine.fail_flush = false;
  EXPECT_TRUE(run_until([&] { return one.driver->core().first_index() > 1; }));
  EXPECT_FALSE(one.driver->failure());
}

// What a closed member has, to be put back later.
struct Copy {
  explicit Copy(TestMember& member)
      : files(member.disk.memory.files()),
        applied(member.machine.applied()),
        commands(member.machine.commands) {}
  void put_back(TestMember& member) const {
    member.disk.memory.clear();
    for (const auto& [name, bytes] : files) {
      auto file = *member.disk.memory.create(name);
      ASSERT_TRUE(file->write(0, bytes) && file->sync());
    }
    ASSERT_TRUE(member.disk.memory.sync());
    member.machine.set_applied(applied);
    member.machine.commands = commands;
  }

  decltype(std::declval<TestMember>().disk.memory.files()) files;
  Index applied;
  decltype(TestMember::machine.commands) commands;
};

// Nobody can know it before: the one that was put back, and the one that was away, are a majority.
TEST_F(DriverTest, AMemberThatHasWhatTheOthersLostStopsAndSaysSo) {
  group_of_three();
  put("x");
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  TestMember &one = member(1), &three = member(3);
  close(three);
  const Copy before(three);
  open(three);
  cut.insert(2);
  put("y");
  EXPECT_TRUE(run_until([&] { return one.machine.commands == three.machine.commands; }));
  close(three);
  before.put_back(three);
  close(one);
  cut.clear();
  open(three);
  for (int i = 0; i < 3; ++i) put("z");
  EXPECT_FALSE(three.driver->failure());
  open(one);
  EXPECT_TRUE(run_until([&] { return one.driver->failure().has_value(); }));
  EXPECT_EQ(one.driver->failure()->code, Code::CORRUPT);
  put("the others go on");
}

TEST_F(DriverTest, AMemberWhoseFilesWerePutBackStops) {
  group_of_three();
  put("x");
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  TestMember& three = member(3);
  close(three);
  const Copy before(three);
  open(three);
  for (int i = 0; i < 5; ++i) put("y");
  EXPECT_TRUE(run_until([&] { return same_everywhere(); }));
  close(three);
  before.put_back(three);
  open(three);
  EXPECT_TRUE(run_until([&] { return three.driver->failure().has_value(); }));
  EXPECT_EQ(three.driver->failure()->code, Code::CORRUPT);
  for (const char* advice : {"directory was copied", "restart the other", "join again"}) {
    EXPECT_TRUE(three.driver->failure()->message.contains(advice)) << three.driver->failure()->message;
  }
  put("the others go on");
}

class Failing : public DriverTest {
 protected:
  // What waits when the fault shows, what comes after it, and that the driver is quiet and closes.
  void expect_fail_stop(TestMember& one, Answers& answers, size_t expected) {
    EXPECT_TRUE(run_until([&] { return answers.total() == expected; }));
    EXPECT_EQ(answers.ok, 0u);
    for (const Error& error : answers.errors) EXPECT_EQ(error.code, Code::IO) << error.to_string();
    ASSERT_EQ(one.failures.size(), 1u);
    size_t sent = one.sent;
    size_t applied = one.machine.applied();
    Answers later;
    propose(one, "later", later);
    read(one, later);
    one.driver->change_members({}, [&](Result<> r) { later.errors.push_back(r.error()); });
    EXPECT_EQ(one.driver->transfer_leadership(kNobody).error().code, Code::IO);
    EXPECT_EQ(one.driver->leader(), kNobody);
    run_for(100 * kMillisecond);
    EXPECT_EQ(later.errors.size(), 3u);
    EXPECT_EQ(one.failures.size(), 1u);
    EXPECT_EQ(one.sent, sent) << "a member that failed still speaks";
    EXPECT_EQ(one.machine.applied(), applied);
  }
};

TEST_F(Failing, ALogThatCannotBeWrittenAnswersAllThatWait) {
  TestMember& one = founder();
  one.disk.hold(true);
  Answers answers;
  for (int i = 0; i < 10; ++i) propose(one, "in the write", answers);
  run_for(5 * kMillisecond);
  for (int i = 0; i < 10; ++i) propose(one, "behind it", answers);
  run_for(5 * kMillisecond);
  one.disk.fail_writes = true;
  one.disk.hold(false);
  expect_fail_stop(one, answers, 20);
  for (const Error& error : answers.errors) EXPECT_EQ(error.applied, Applied::MAYBE);
}

TEST_F(Failing, TheOthersElectALeaderAndLoseNothing) {
  TestMember& one = group_of_three();
  put("before");
  one.disk.fail_writes = true;
  Answers answers;
  propose(one, "perhaps", answers);
  expect_fail_stop(one, answers, 1);
  cut = {1};
  put("after");
  const auto& commands = leader()->machine.commands;
  EXPECT_EQ(std::count(commands.begin(), commands.end(), "before"), 1);
  EXPECT_EQ(commands.back(), "after");
}

TEST_F(Failing, AStateMachineThatCannotApplyStopsTheMember) {
  TestMember& one = founder();
  one.machine.fail_apply = true;
  Answers answers;
  propose(one, "x", answers);
  expect_fail_stop(one, answers, 1);
}

// It is in the logs of others, who go on: also an error that by itself means "not applied" leaves a doubt.
TEST_F(Failing, WhatWasProposedIsInDoubtWhateverStoppedTheMember) {
  TestMember& one = group_of_three();
  put("before");
  one.machine.fail_code = Code::CORRUPT;
  one.machine.fail_apply = true;
  Answers answers;
  propose(one, "perhaps", answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1; }));
  ASSERT_EQ(answers.errors.size(), 1u);
  EXPECT_EQ(answers.errors[0].code, Code::CORRUPT);
  EXPECT_EQ(answers.errors[0].applied, Applied::MAYBE);
  cut = {1};
  put("after");
  const auto& commands = leader()->machine.commands;
  EXPECT_EQ(std::count(commands.begin(), commands.end(), "perhaps"), 1);
}

TEST_F(Failing, AStateThatCannotBeFlushedStopsTheMember) {
  log_entries_max = 16;
  TestMember& one = founder();
  one.machine.fail_flush = true;
  Answers ignored;
  for (int i = 0; i < 40; ++i) propose(one, "x", ignored);
  EXPECT_TRUE(run_until([&] { return one.driver->failure().has_value(); }));
  Answers none;
  expect_fail_stop(one, none, 0);
}

TEST_F(Failing, ALaneThatTakesNoMoreStopsTheMemberAndItCloses) {
  TestMember& one = founder();
  one.disk.hold(true);
  Answers answers;
  propose(one, "x", answers);
  run_for(5 * kMillisecond);
  while (one.disk_lane->submit([] {}, [] {})) {
  }
  propose(one, "y", answers);
  run_for(5 * kMillisecond);
  one.disk.hold(false);
  EXPECT_TRUE(run_until([&] { return answers.total() == 2; }));
  close(one);
}

TEST_F(DriverTest, ALaneThatIsFullFromTheStartStopsTheMemberAndItCloses) {
  TestMember& one = founder();
  run_for(5 * kMillisecond);
  one.disk.hold(true);
  ASSERT_TRUE(one.disk_lane->submit([&] { one.disk.wait(); }, [] {}));
  while (one.disk_lane->submit([] {}, [] {})) {
  }
  Answers answers;
  propose(one, "x", answers);
  EXPECT_TRUE(run_until([&] { return answers.total() == 1; }));
  EXPECT_EQ(answers.errors.at(0).code, Code::OVERLOADED);
  one.disk.hold(false);
  close(one);
}

}  // namespace
}  // namespace aspen::raft
