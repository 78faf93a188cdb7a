#include "core/modules/copies/survey.h"

#include <gmock/gmock.h>

#include "core/modules/copies/cut.h"
#include "core/replicas/test_census.h"

namespace aspen::copies {
namespace {

using replicas::census_of;
using replicas::kTestGroup;

TEST(Survey, AnObjectIsLostIfEveryMemberAgreesButAnyOneStopsADeparture) {
  module::Shortfalls both{{"blob"}, {"blob"}};
  both[0].lost.add("a", "has no copy left");
  EXPECT_EQ(merge_inspections(both, false).at(0).lost.count, 0u);
  EXPECT_EQ(merge_inspections(both, false).at(0).lacking.count, 1u);
  EXPECT_EQ(merge_inspections(both, true).at(0).lost.count, 1u);
}

TEST(Cut, TakesALeadersCaptureOrTheNewestOfAMajorityThatStandsStill) {
  const auto choose = [](std::string_view voters, std::set<uint64_t>* lenient = nullptr) {
    std::map<NodeId, Captured> captures;
    for (auto& [node, answer] : census_of(voters).answers)
      captures[node].parts = {answer.parts.at(kTestGroup)};
    for (Part& part : captures[replicas::test_node(1)].parts) ++part.last_index;
    const auto sources = choose_captures(captures, lenient);
    return sources.empty() ? -1 : sources.at(kTestGroup).key[0] - 1;
  };
  EXPECT_EQ(choose("Laa"), 0);
  EXPECT_EQ(choose("ssa"), 1);
  EXPECT_EQ(choose("rsa"), 1);
  EXPECT_EQ(choose("rra"), -1);
  EXPECT_EQ(choose("saa"), -1);
  std::set<uint64_t> doubtful;
  EXPECT_EQ(choose("saa", &doubtful), 0);
  EXPECT_THAT(doubtful, testing::ElementsAre(kTestGroup));
}

}  // namespace
}  // namespace aspen::copies
