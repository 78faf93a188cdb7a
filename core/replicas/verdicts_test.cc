#include <gtest/gtest.h>

#include "core/replicas/test_census.h"

namespace aspen::replicas {
namespace {

using enum Verdict::Level;

Object object_in(const Census& census, const Entry& entry, Targets* targets = nullptr) {
  const auto shared = std::make_shared<Census>(census);
  return {shared, entry, quorum_of(*shared, entry, targets)};
}

Object object_of(std::string_view voters, bool placed) {
  Entry entry{"orders", kTestGroup};
  for (size_t i = 0; i < voters.size(); ++i) {
    if (voters[i] != '-') entry.nodes.push_back(test_node(i));
  }
  entry.replicas = placed ? entry.nodes.size() : 0;
  return object_in(census_of(voters), entry);
}

Verdict remove_first(const Object& object) {
  return judge_removal(object, {test_node(0), object.census->answers.contains(test_node(0))}, {test_node(0)});
}

struct Case {
  const char* voters;
  Verdict::Level placed, of_program;
};

void expect_all(Verdict (*judge)(const Object&), std::initializer_list<Case> table) {
  for (const Case& one : table) {
    EXPECT_EQ(judge(object_of(one.voters, true)).level, one.placed) << one.voters;
    EXPECT_EQ(judge(object_of(one.voters, false)).level, one.of_program) << one.voters << " of a program";
  }
}

TEST(Verdicts, AnObjectIsLostOnlyWhenNoMajorityCanReturn) {
  expect_all(judge_health, {{"Lrr", fine, fine},
                            {"L--", fine, fine},
                            {"sss", lacking, fine},
                            {"rrr", lacking, lacking},
                            {"Lrb", lacking, lacking},
                            {"Lrs", lacking, lacking},
                            {"Lra", lacking, lacking},
                            {"Lrw", lacking, lacking},
                            {"ssx", lacking, lacking},
                            {"raa", unavailable, lacking},
                            {"a-", unavailable, lacking},
                            {"rax", unavailable, lacking},
                            {"rdd", unavailable, lacking},
                            {"rwx", lost, lost},
                            {"rx", lost, lost},
                            {"d-", lost, lost},
                            {"w-", lost, lost},
                            {"x-", lost, lost}});
}

TEST(Verdicts, TheFirstMemberLeavesOnceItIsDroppedOrNotNeeded) {
  expect_all(remove_first, {{"-Lr", fine, fine},
                            {"Lr", lacking, lacking},
                            {"rLr", lacking, lacking},
                            {"aLr", lacking, lacking},
                            {"ara", lacking, lacking},
                            {"sss", lacking, fine},
                            {"Lrs", lacking, fine},
                            {"L-", lacking, lost},
                            {"ss", lacking, lost},
                            {"ssx", lacking, lost},
                            {"a-", lost, lost},
                            {"ar", lost, lost},
                            {"ard", lost, lost},
                            {"rxx", lost, lost}});
}

// The model: count the letters.
TEST(Verdicts, OfAllGroupsAMemberMayStopExactlyIfAMajorityOfTheOthersIsCurrent) {
  constexpr std::string_view kLetters = "rbsdawx";
  std::vector<std::string> words{"L"};
  for (size_t i = 0; words[i].size() < 5; ++i) {
    for (const char letter : kLetters) words.push_back(words[i] + letter);
  }
  for (const std::string& word : words) {
    const Object object = object_of(word, true);
    for (size_t i = 0; i < word.size(); ++i) {
      const size_t current =
          std::ranges::count_if(std::string(word).erase(i, 1), [](char c) { return c == 'L' || c == 'r'; });
      const bool may_stop = judge_loss(object, {test_node(i)}).is_fine();
      ASSERT_EQ(may_stop, 2 * current > word.size()) << word << i;
      if (word.size() >= 3 && judge_health(object).is_fine()) ASSERT_TRUE(may_stop) << word;
    }
  }
}

TEST(Verdicts, UnderLoadAFollowerIsCurrentOnceItHasWhatTheLeaderHad) {
  const Object first = object_of("Lrb", true);
  Targets targets;
  EXPECT_TRUE(
      judge_health(object_in(*first.census, first.entry, &targets)).detail.ends_with("is 3 entries behind"));
  Census later = *first.census;
  for (auto& [node, answer] : later.answers) answer.parts[kTestGroup].last_index += 3;
  EXPECT_EQ(judge_health(object_in(later, first.entry, &targets)).level, fine);
}

TEST(Verdicts, TheFirstMemberIsInDoubtWithoutALeaderOrWhileAReplicaIsMissing) {
  expect_all([](const Object& object) { return judge_doubt(object, test_node(0)); },
             {{"rLr", fine, fine},
              {"rLa", fine, fine},
              {"-raa", fine, fine},
              {"rxx", fine, fine},
              {"raa", lacking, lacking},
              {"rra", lacking, lacking},
              {"wrr", lacking, fine},
              {"waa", lacking, fine},
              {"-Lrx", lacking, fine}});
}

TEST(Verdicts, AFollowerWithAnOlderConfigurationIsBehind) {
  const Object first = object_of("Lrb", true);
  Targets targets{{kTestGroup, {1, 2}}};
  Census later = *first.census;
  EXPECT_EQ(judge_readiness(object_in(later, first.entry, &targets), test_node(2)).level, fine);
  later.answers[test_node(2)].parts[kTestGroup].config = raft::encode(object_of("Lr", true).quorum.config);
  EXPECT_EQ(judge_readiness(object_in(later, first.entry, &targets), test_node(2)).level, lacking);
}

TEST(Verdicts, TwoDeadMembersCannotBothLeaveAtOnce) {
  for (const bool placed : {true, false})
    EXPECT_EQ(judge_removal(object_of("aar--", placed), {test_node(0)}, {test_node(0), test_node(1)}).level,
              lost);
}

TEST(Verdicts, AJointChangeNeedsBothMajorities) {
  Object object = object_of("-Lrr", true);
  object.quorum.outgoing = {{test_node(0), Fitness::current}, {test_node(1), Fitness::current}};
  EXPECT_EQ(judge_loss(object, {test_node(0)}).level, lost);
}

// The entry names the next member, which has nothing yet, and the last is silent.
TEST(Verdicts, AnOnlyReplicaInMidMoveIsTiedToASilentMember) {
  const Entry entry{"orders", kTestGroup, 1, {test_node(1)}};
  const Object object = object_in(census_of("a-"), entry);
  EXPECT_EQ(judge_health(object).level, unavailable);
  EXPECT_EQ(remove_first(object).level, lost);
  EXPECT_EQ(judge_loss(object, {test_node(0)}).level, lost);
  EXPECT_EQ(judge_health(object_in(census_of("--"), entry)).level, lost);
}

TEST(Verdicts, AnOnlyReplicaStaysWhileItsSuccessorsAreEmptyOrSilent) {
  const Entry growing{"orders", kTestGroup, 2, {test_node(0), test_node(1)}};
  EXPECT_EQ(remove_first(object_in(census_of("a-"), growing)).level, lost);
  const Census silent = census_of("aa-");
  Entry moving{"orders", kTestGroup, 1, {test_node(1)}};
  EXPECT_EQ(remove_first(object_in(silent, moving)).level, lacking);
  moving.founders.members = {silent.members.members[1]};
  EXPECT_EQ(remove_first(object_in(silent, moving)).level, fine);
}

TEST(Verdicts, AFounderThatHasNotStartedIsNotGone) {
  const Census census = census_of("--");
  EXPECT_EQ(
      judge_health(object_in(census, {"orders", kTestGroup, 2, {test_node(0), test_node(1)}, census.members}))
          .level,
      lacking);
}

TEST(Verdicts, RecoveryTakesTheNewestIntactReplicaOfAMinority) {
  const std::pair<const char*, int> table[] = {{"rxx", 0},  {"brxxw", 1}, {"db", 1}, {"rrx", -1},
                                               {"sxx", -1}, {"dxw", -1},  {"d", -1}};
  for (const auto& [voters, source] : table) {
    const Result<RecoveryPlan> plan = plan_recovery(census_of(voters), object_of(voters, true).entry);
    EXPECT_EQ(plan ? plan->source.key[0] - 1 : -1, source) << voters;
  }
}

}  // namespace
}  // namespace aspen::replicas
