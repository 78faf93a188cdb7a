// Idle groups: what stops their timers, and what starts them again.
#include <gtest/gtest.h>

#include <set>

#include "core/raft/core.h"
#include "core/raft/test_node.h"

namespace aspen::raft {
namespace {

// Three members, with links that tell each of them when the others' nodes were last heard.
class QuietTest : public ::testing::Test {
 protected:
  static constexpr DurationNs kElection = 300 * kMillisecond;

  void form(bool lease_reads = false) {
    for (PeerId id : {1, 2, 3}) {
      Options options{.self = id, .lease_reads = lease_reads, .quiet_after = kSecond};
      options.random = [id] { return (id - 1) * 70 * kMillisecond; };
      options.node_heard = [this, id](PeerId peer, TimeNs since) {
        const Link& link = links_[std::minmax(id, peer)];
        return link.broken_at < since && peer != old_ && id != old_ ? link.heard_at : 0;
      };
      const auto config = testing::entry(1, 1, encode(testing::voters({1, 2, 3})), EntryKind::config);
      const Durable disk{.hard_state = {.term = 1}, .snapshot = {}, .entries = {config}};
      nodes_.emplace_back(std::move(options), disk, disk.entries).start(now_);
    }
    run(3 * kSecond);
    ASSERT_EQ(core(1).role(), Role::leader);
  }

  Core& core(PeerId id) { return *nodes_[id - 1].core; }
  bool all_quiet(std::initializer_list<PeerId> ids = {1, 2, 3}) {
    return std::ranges::all_of(ids,
                               [&](PeerId id) { return core(id).quiet() && core(id).next_tick() == kNever; });
  }
  void break_links(PeerId id) {
    for (auto& [ends, link] : links_) {
      if (ends.first == id || ends.second == id) link.broken_at = now_;
    }
  }
  void write() { ASSERT_TRUE(core(1).propose({"x"}, 0, now_)); }

  // Returns how many messages were sent.
  size_t run(DurationNs duration) {
    size_t sent = 0;
    for (const TimeNs end = now_ + duration; now_ < end; now_ += kMillisecond) {
      for (const auto& ends : {std::pair<PeerId, PeerId>{1, 2}, {1, 3}, {2, 3}}) {
        if (!cut_.contains(ends.first) && !cut_.contains(ends.second)) links_[ends].heard_at = now_;
      }
      for (; !wire_.empty() && wire_.front().first <= now_; wire_.pop_front()) {
        const Message& message = wire_.front().second;
        const bool lost =
            cut_.contains(message.from) || cut_.contains(message.to) || message.kind == lost_kind_;
        if (!lost && nodes_[message.to - 1].up()) core(message.to).step(message, now_);
      }
      for (testing::TestNode& node : nodes_) sent += node.up() ? turn(node) : 0;
    }
    return sent;
  }

  size_t turn(testing::TestNode& node) {
    if (now_ % (100 * kMillisecond) == 0) node.core->check_quiet(now_);
    node.core->tick(now_);
    Effects effects = node.core->take_effects();
    reads_ready_ += effects.reads_ready.size();
    reads_failed_ += effects.reads_failed.size();
    node.keep(effects);
    while (!node.writes.empty()) std::ranges::move(node.sync_one(now_), std::back_inserter(effects.messages));
    for (Message& message : effects.messages) wire_.emplace_back(now_ + delay_, std::move(message));
    return effects.messages.size();
  }

  struct Link {
    TimeNs heard_at = 0;
    TimeNs broken_at = 0;
  };
  TimeNs now_ = kSecond;
  DurationNs delay_ = kMillisecond;
  std::deque<testing::TestNode> nodes_;
  std::map<std::pair<PeerId, PeerId>, Link> links_;
  std::deque<std::pair<TimeNs, Message>> wire_;
  std::set<PeerId> cut_;
  PeerId old_ = kNobody;  // its release does not know quiet groups
  std::optional<MessageKind> lost_kind_;
  size_t reads_ready_ = 0;
  size_t reads_failed_ = 0;
};

TEST_F(QuietTest, AnIdleGroupSendsNothingUntilItIsUsed) {
  form();
  const Term term = core(1).term();
  EXPECT_TRUE(all_quiet());
  EXPECT_EQ(run(3 * kSecond), 0u);
  EXPECT_TRUE(core(1).status().progress.at(2).active);
  write();
  run(10 * kMillisecond);
  for (PeerId id : {1, 2, 3}) EXPECT_TRUE(!core(id).quiet() && core(id).commit() == core(1).last_index());
  run(2 * kSecond);
  EXPECT_TRUE(all_quiet());
  core(2).read_from_leader(1, now_);
  run(10 * kMillisecond);
  EXPECT_EQ(reads_ready_, 1u);
  run(2 * kSecond);
  EXPECT_TRUE(all_quiet());
  EXPECT_EQ(core(1).term(), term);
}

TEST_F(QuietTest, AlsoWhenAnswersTakeLongerThanAHeartbeat) {
  form();
  delay_ = 70 * kMillisecond;
  write();
  run(3 * kSecond);
  EXPECT_TRUE(all_quiet());
  EXPECT_EQ(run(kSecond), 0u);
}

TEST_F(QuietTest, FollowersReplaceALeaderWhoseNodeIsSilentAndGoQuietAgain) {
  form();
  const Term term = core(1).term();
  cut_ = {1};
  run(2 * kElection);
  EXPECT_EQ(core(2).role(), Role::leader);
  EXPECT_EQ(core(2).term(), term + 1);
  run(2 * kSecond);
  EXPECT_TRUE(all_quiet({2, 3}));
  EXPECT_NE(core(1).role(), Role::leader);
}

TEST_F(QuietTest, AndOneThatHasRestartedOrSaidFarewell) {
  form();
  nodes_[0].crash(0);
  break_links(1);
  run(2 * kElection);
  ASSERT_EQ(core(2).role(), Role::leader);
  nodes_[0].start(now_);
  run(2 * kSecond);
  ASSERT_TRUE(all_quiet());
  for (const Message& message : core(2).farewells()) wire_.emplace_back(now_, message);
  nodes_[1].crash(0);
  run(2 * kElection);
  EXPECT_EQ(core(1).role(), Role::leader);
}

TEST_F(QuietTest, AFollowerThatIsAwayKeepsNobodyAwakeAndCatchesUp) {
  form();
  cut_ = {3};
  run(kSecond);
  EXPECT_EQ(core(1).wakes(), 0u);
  EXPECT_FALSE(core(1).status().progress.at(3).active);
  write();
  run(2 * kSecond);
  EXPECT_TRUE(all_quiet({1, 2}));
  // As a learner would, it says nothing by itself.
  lost_kind_ = MessageKind::pre_vote;
  cut_.clear();
  run(kSecond);
  EXPECT_EQ(core(3).commit(), core(1).last_index());
  EXPECT_TRUE(all_quiet());
}

TEST_F(QuietTest, AQuietLeaderReadsOnlyWithAMajority) {
  form(/*lease_reads=*/true);
  ASSERT_TRUE(all_quiet());
  run(kElection);
  EXPECT_LE(core(1).lease_end(), now_);
  cut_ = {1};
  core(1).read_index(1, now_);
  EXPECT_FALSE(core(1).lease_read(now_));
  run(kSecond);
  EXPECT_EQ(reads_ready_, 0u);
  EXPECT_EQ(reads_failed_, 1u);
}

TEST_F(QuietTest, AFollowerThatWakesByItselfDeposesNobody) {
  form();
  const Term term = core(1).term();
  for (const auto lost : {std::optional<MessageKind>(), std::optional(MessageKind::wake)}) {
    lost_kind_ = lost;
    core(2).wake(now_);
    run(2 * kSecond);
    EXPECT_TRUE(all_quiet());
    EXPECT_EQ(core(2).term(), term);
  }
}

TEST_F(QuietTest, AnOlderMemberOrAFullDiskKeepsTheGroupAwake) {
  old_ = 3;
  form();
  for (PeerId id : {1, 2, 3}) EXPECT_FALSE(core(id).quiet() || core(id).wakes() > 0);
  old_ = kNobody;
  core(3).set_room(0);
  run(2 * kSecond);
  EXPECT_FALSE(core(1).quiet());
  core(3).set_room(std::nullopt);
  run(kSecond);
  EXPECT_TRUE(all_quiet());
}

}  // namespace
}  // namespace aspen::raft
