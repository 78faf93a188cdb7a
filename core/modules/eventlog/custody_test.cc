#include "core/modules/eventlog/custody.h"

#include <gtest/gtest.h>

namespace aspen::eventlog {

// The entry of a log with one replica names the next member, which has nothing yet, and the last is silent.
TEST(LogCustody, ALogInMidMoveIsTiedToASilentMember) {
  NodeId silent;
  NodeId next;
  silent.key[0] = 1;
  next.key[0] = 2;
  copies::Census census;
  census.members.members = {{1, silent, "a:1", raft::MemberRole::voter},
                            {2, next, "b:1", raft::MemberRole::voter}};
  census.answers[next] = {};
  Entry entry;
  entry.name = "orders";
  entry.settings.replicas = 1;
  entry.nodes = {next};
  const Rows rows{{{entry}}};
  EXPECT_EQ(judge_logs(census, {}, rows).lost.count, 0u);
  EXPECT_EQ(judge_logs(census, {}, rows).lacking.count, 1u);

  copies::Census departing = census;
  departing.departure = {silent, false};
  departing.going = {silent};
  EXPECT_EQ(judge_logs(departing, {}, rows).lost.count, 1u);

  census.answers[silent] = {};
  EXPECT_EQ(judge_logs(census, {}, rows).lost.count, 1u);
}

}  // namespace aspen::eventlog
