#include "core/modules/copies/census.h"

#include <gmock/gmock.h>

#include "core/modules/copies/cut.h"
#include "core/modules/copies/program_groups.h"

namespace aspen::copies {
namespace {

using testing::HasSubstr;

constexpr uint64_t kGroup = 7;

NodeId node_of(size_t index) {
  NodeId node;
  node.key[0] = static_cast<uint8_t>(index + 1);
  return node;
}

// A letter for each voter of the group. L: it leads; r: running; s: stopped; a: its member does not answer;
// w: its member was wiped; x: its member was removed. A dash is a member outside the group.
Census census_of(std::string_view voters) {
  raft::Config config;
  for (size_t i = 0; i < voters.size(); ++i) {
    if (voters[i] != '-') config.members.push_back({i + 1, node_of(i), "a:1", raft::MemberRole::voter});
  }
  Census census;
  for (size_t i = 0; i < voters.size(); ++i) {
    const char state = voters[i];
    if (state != 'x') census.members.members.push_back({100 + i, node_of(i), "a:1", raft::MemberRole::voter});
    if (state == 'x' || state == 'a') continue;
    Holdings& holdings = census.answers[node_of(i)];
    if (state != 'w' && state != '-')
      holdings.parts = {{kGroup, i + 1, 1, 5, 1, raft::encode(config), state != 's', state == 'L'}};
  }
  return census;
}

std::string verdict(const Census& census, std::string_view voters) {
  std::vector<NodeId> listed;
  for (size_t i = 0; i < voters.size(); ++i) {
    if (voters[i] != '-') listed.push_back(node_of(i));
  }
  const module::Shortfall found = judge_program_groups(census, {{kGroup, listed}});
  return found.lost.count > 0 ? "lost" : found.lacking.count > 0 ? "lacking" : "fine";
}

TEST(Census, AGroupIsLostOnlyWhenNoMajorityCanReturn) {
  const std::pair<const char*, const char*> table[] = {
      {"Lrr", "fine"},    {"sss", "fine"},    {"L--", "fine"},   {"Lra", "lacking"}, {"raa", "lacking"},
      {"Lrw", "lacking"}, {"ssx", "lacking"}, {"a-", "lacking"}, {"rax", "lacking"}, {"rwx", "lost"},
      {"rx", "lost"},     {"w-", "lost"},     {"x-", "lost"}};
  for (const auto& [voters, expected] : table)
    EXPECT_EQ(verdict(census_of(voters), voters), expected) << voters;
}

TEST(Census, TheFirstMemberLeavesIfItCanBeTakenOutOrIsNotNeeded) {
  const std::pair<const char*, const char*> table[] = {{"Lr", "lacking"}, {"rLr", "lacking"}, {"-Lr", "fine"},
                                                       {"aLr", "fine"},   {"sss", "fine"},    {"Lrs", "fine"},
                                                       {"L-", "lost"},    {"a-", "lost"},     {"ar", "lost"},
                                                       {"ss", "lost"},    {"ssx", "lost"}};
  for (const auto& [voters, expected] : table) {
    Census census = census_of(voters);
    census.departure = {node_of(0), voters[0] != 'a'};
    census.going = {node_of(0)};
    EXPECT_EQ(verdict(census, voters), expected) << voters;
  }
}

TEST(Census, TwoDeadMembersCannotBothLeaveAtOnce) {
  Census census = census_of("aar--");
  census.departure = {node_of(0), false};
  census.going = {node_of(0), node_of(1)};
  EXPECT_THAT(judge_program_groups(census, {}).lost.named.at(0).detail, HasSubstr("1 of 3 voters left"));
}

TEST(Census, AFounderThatHasNotStartedIsNotGone) {
  const Census census = census_of("--");
  const std::vector<NodeId> both{node_of(0), node_of(1)};
  EXPECT_TRUE(standing_of(census, kGroup, both, census.members).can_have_majority());
  EXPECT_FALSE(standing_of(census, kGroup, both).can_have_majority());
}

TEST(Census, AnObjectIsLostIfEveryMemberAgreesButAnyOneStopsADeparture) {
  Census census = census_of("--");
  module::Shortfall lost{"blob"};
  lost.lost.add("a", "has no copy left");
  census.answers[node_of(0)].shortfalls = {lost};
  census.answers[node_of(1)].shortfalls = {{"blob"}};
  EXPECT_EQ(merge_inspections(census).at(0).lost.count, 0u);
  EXPECT_EQ(merge_inspections(census).at(0).lacking.count, 1u);
  census.departure = {node_of(0), true};
  EXPECT_EQ(merge_inspections(census).at(0).lost.count, 1u);
}

TEST(Cut, TakesALeadersCaptureOrTheNewestOfAMajorityThatStandsStill) {
  const auto choose = [](std::string_view voters, std::set<uint64_t>* lenient = nullptr) {
    std::map<NodeId, Captured> captures;
    for (auto& [node, holdings] : census_of(voters).answers) captures[node].parts = holdings.parts;
    for (Part& part : captures[node_of(1)].parts) ++part.last_index;
    const auto sources = choose_captures(captures, lenient);
    return sources.empty() ? -1 : sources.at(kGroup).key[0] - 1;
  };
  EXPECT_EQ(choose("Laa"), 0);
  EXPECT_EQ(choose("ssa"), 1);
  EXPECT_EQ(choose("rsa"), 1);
  EXPECT_EQ(choose("rra"), -1);
  EXPECT_EQ(choose("saa"), -1);
  std::set<uint64_t> doubtful;
  EXPECT_EQ(choose("saa", &doubtful), 0);
  EXPECT_THAT(doubtful, testing::ElementsAre(kGroup));
}

}  // namespace
}  // namespace aspen::copies
