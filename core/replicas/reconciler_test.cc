#include "core/replicas/reconciler.h"

#include <gtest/gtest.h>

#include "core/replicas/test_census.h"

namespace aspen::replicas {
namespace {

TEST(Reconciler, FilesAreErasedOnlyAfterADismissalOrADeletion) {
  for (const State state : {State::checking, State::running, State::waiting, State::resigning}) {
    for (const Event event : {Event::done, Event::failed, Event::unusable}) {
      const bool dropped = state == State::resigning && event == Event::done;
      EXPECT_EQ(after(state, event) >= State::erasing, dropped);
    }
    EXPECT_EQ(after(state, Event::deleted), State::deleting);
  }
}

// Four members, of which the first leads. Each is a voter, a learner or outside; listed, leaving, current.
Leadership group_numbered(size_t number, Entry& entry) {
  const auto take = [&number](size_t values) { return std::exchange(number, number / values) % values; };
  Leadership group{.entry = entry, .status = {.self = 1}, .target = 5, .verified = take(2) == 1};
  for (size_t i = 0; i < 4; ++i) {
    if (take(2) == 1) entry.nodes.push_back(test_node(i));
    if (take(2) == 1) group.leaving.insert(test_node(i));
    const size_t role = i == 0 ? 0 : take(5);
    if (role == 4) continue;
    group.status.config.members.push_back(
        {i + 1, test_node(i), "", role < 2 ? raft::MemberRole::voter : raft::MemberRole::learner});
    if (i > 0) group.status.progress[i + 1] = {.match = role % 2 == 0 ? 5U : 1U, .active = true};
  }
  return group;
}

TEST(Reconciler, ALeaderThatLeavesPrefersAWillingHeir) {
  Entry entry{.replicas = 2};
  entry.nodes = {test_node(1), test_node(2)};
  Leadership group{.entry = entry, .status = {.self = 1}};
  for (size_t i = 0; i < 3; ++i)
    group.status.config.members.push_back({i + 1, test_node(i), "", raft::MemberRole::voter});
  for (const raft::PeerId willing : {2, 3}) {
    for (const raft::PeerId peer : {2, 3})
      group.status.progress[peer] = {.active = true, .reluctant = peer != willing};
    EXPECT_EQ(next_step(group).heir, willing);
  }
  group.status.progress[3].reluctant = true;
  EXPECT_EQ(next_step(group).action, Step::Action::hand_over);
}

// The guards of proofs/replicas.py.
TEST(Reconciler, EveryChangeOfEveryGroupOfFourKeepsTheProvedRules) {
  size_t drops = 0, swaps = 0;
  for (size_t number = 0; number < size_t{2} * 4 * 20 * 20 * 20; ++number) {
    Entry entry{.replicas = 3};
    const Leadership group = group_numbered(number, entry);
    const Step step = next_step(group);
    if (step.action != Step::Action::change) continue;
    const raft::Config next{step.members};
    bool drops_voter = false;
    int lasting = 0;
    for (const raft::Member& one : group.status.config.members) {
      const bool voted = one.role == raft::MemberRole::voter, votes = next.is_voter(one.peer);
      drops_voter |= voted && !votes;
      if (votes) lasting += group.leaving.contains(one.node) ? -1 : 1;
      if (voted || !votes) continue;
      ++swaps;
      ASSERT_TRUE(!group.leaving.contains(one.node) && group.status.progress.at(one.peer).match == 5)
          << number;
    }
    if (!drops_voter) continue;
    ++drops;
    ASSERT_GT(lasting, 0) << number;
    ASSERT_TRUE(group.verified && next.is_voter(1) && !group.leaving.contains(test_node(0))) << number;
    for (const NodeId& node : entry.nodes) ASSERT_TRUE(next.is_voter(node.key[0])) << number;
  }
  EXPECT_GT(swaps, 0U);
  EXPECT_GT(drops, swaps);
}

}  // namespace
}  // namespace aspen::replicas
