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

// The third replica may be on a disk that is gone, and then the one that is left has no majority.
TEST(LogCustody, ARemovalDoesNotCountOnASilentReplica) {
  copies::Census census;
  Entry entry;
  entry.name = "orders";
  for (uint8_t peer = 1; peer <= 3; ++peer) {
    NodeId& node = entry.nodes.emplace_back();
    node.key[0] = peer;
    census.members.members.push_back({peer, node, "a:1", raft::MemberRole::voter});
  }
  const auto answer = [&](uint8_t peer) {
    census.answers[entry.nodes[peer - 1]].parts = {{.group = kFirstLogGroup + entry.id(),
                                                    .peer = peer,
                                                    .config = raft::encode(census.members),
                                                    .running = true}};
  };
  census.departure = {entry.nodes[0], false};
  census.going = {entry.nodes[0]};
  answer(2);
  EXPECT_EQ(judge_logs(census, {}, {{{entry}}}).lacking.count, 1u);
  answer(3);
  EXPECT_EQ(judge_logs(census, {}, {{{entry}}}).lacking.count, 0u);
}

}  // namespace aspen::eventlog
