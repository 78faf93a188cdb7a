// Groups by name and key, on real nodes.
#include "core/modules/named_groups/named_groups.h"

#include <future>
#include <list>

#include "core/modules/monitor/monitor.h"
#include "core/modules/named_groups/group_key.h"
#include "core/node/test_cluster.h"
#include "core/node/test_notes.h"

namespace aspen::node {
namespace {

constexpr const char* kName = "team/notes";
constexpr const char* kKey = "sixteen bytes or more";
const raft::GroupId kNumber = named_groups::number_of(kName);

class NamedGroupTest : public ClusterTest {
 protected:
  void SetUp() override {
    member_ = open(options(Mode::found, "member"));
    ticket_ = member_.ticket({.scope = "elsewhere/"}).value();
  }
  TestNode client(const std::string& name) {
    NodeOptions wanted = options(Mode::client, "", ticket_);
    wanted.key_file = root_.path(name + ".key");
    return open(wanted);
  }
  Result<> open_group(TestNode& node, bool found, Bytes key = kKey, DurationNs timeout = 3 * kCallTimeout) {
    ProgramGroup group{kNumber, programs_.emplace_back().queue, found, 4, kName, std::move(key)};
    return wait_for<void>(
        [&](auto done) { node.node->open_group(std::move(group), timeout, std::move(done)); });
  }
  static std::string propose(TestNode& node, Bytes command) {
    const auto reply = wait_for<Bytes>([&](auto done) {
      node.node->propose(kNumber, std::move(command), 3 * kCallTimeout, std::move(done));
    });
    return reply ? *reply : reply.error().to_string();
  }
  static std::string query(TestNode& node) {
    const auto reply = wait_for<Bytes>(
        [&](auto done) { node.node->query(kNumber, Bytes(), 3 * kCallTimeout, std::move(done)); });
    return reply ? *reply : reply.error().to_string();
  }

  std::list<Notes> programs_;
  TestNode member_;
};

TEST_F(NamedGroupTest, RestrictedClientsAndAMemberShareOneAndComeBackAtNewAddresses) {
  TestNode first = client("first"), second = client("second");
  ASSERT_TRUE(open_group(first, true));
  for (const char letter : std::string("abcdefghijkl"))
    propose(first, {letter});             // the others need a snapshot
  ASSERT_TRUE(open_group(second, true));  // it exists, so it is joined
  ASSERT_TRUE(open_group(member_, false));
  EXPECT_EQ(propose(second, "m"), "abcdefghijklm");
  EXPECT_EQ(query(member_), "abcdefghijklm");
  EXPECT_EQ(first.put("k", "v").error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(member_.status()["members"].size(), 1u);

  ASSERT_TRUE(
      wait_for<void>([&](auto done) { member_.node->leave_group(kNumber, kCallTimeout, std::move(done)); }));
  for (TestNode* one : {&first, &second}) one->close();
  first = client("first");
  second = client("second");
  EXPECT_EQ(open_group(first, true, "another key than before").error().code, Code::PERMISSION_DENIED);
  for (TestNode* one : {&first, &second}) ASSERT_TRUE(open_group(*one, false));
  EXPECT_EQ(query(second), "abcdefghijklm");
  EXPECT_EQ(propose(first, "n"), "abcdefghijklmn");
}

TEST_F(NamedGroupTest, HealthNamesOneThatLacksAReplicaAndWaitsOnlyIfAMemberHoldsIt) {
  using monitor::HealthState;
  const auto reports = [this](HealthState state, const std::vector<std::string>& problems) {
    return eventually([&] {
      const auto health = member_.with<monitor::Monitor, monitor::Health>(
          [](auto& monitor, rt::Cx& cx) { return monitor.health(cx); });
      return health && health->state == state && health->problems == problems;
    });
  };
  TestNode first = client("first"), second = client("second"), third = client("third");
  for (TestNode* one : {&first, &second, &third}) ASSERT_TRUE(open_group(*one, true));
  EXPECT_TRUE(reports(HealthState::healthy, {}));
  third.close();
  EXPECT_TRUE(reports(HealthState::healthy, {"named group team/notes has 2 of 3 replicas"}));
  ASSERT_TRUE(open_group(member_, false));
  EXPECT_TRUE(reports(HealthState::degraded, {"named group team/notes has 3 of 4 replicas"}));
  second.close();
  EXPECT_TRUE(reports(HealthState::healthy, {"named group team/notes has 2 of 4 replicas, and no quorum"}));
}

TEST_F(NamedGroupTest, ARemovedMemberIsDroppedOnceItHasStopped) {
  TestNode leader = client("first"), other = open(options(Mode::join, "other", member_.ticket({}).value()));
  for (TestNode* one : {&leader, &member_, &other}) ASSERT_TRUE(open_group(*one, true));
  ASSERT_TRUE(wait_for<bool>([&](auto done) {
    member_.node->remove_member(kStoreGroup, *NodeId::parse(other.facts.id), 3 * kCallTimeout,
                                std::move(done));
  }));
  other.close();
  const auto count = [](named_groups::NamedGroups& groups, rt::Cx&) -> rt::Task<Result<size_t>> {
    co_return groups.groups_of(kNumber)->status(kNumber)->config.members.size();
  };
  EXPECT_TRUE(eventually([&] { return leader.with<named_groups::NamedGroups, size_t>(count) == 2U; }));
}

TEST_F(NamedGroupTest, NodesThatAllMayFoundItFormOneInAnyOrder) {
  TestNode first = client("first"), second = client("second");
  std::vector<std::future<Result<>>> openings;
  for (TestNode* one : {&first, &second}) {
    const auto opened = std::make_shared<std::promise<Result<>>>();
    openings.push_back(opened->get_future());
    one->node->open_group({kNumber, programs_.emplace_back().queue, true, 4, kName, kKey}, 3 * kCallTimeout,
                          [opened](Result<> result) { opened->set_value(std::move(result)); });
  }
  for (auto& opening : openings) ASSERT_TRUE(opening.get());
  EXPECT_EQ(propose(first, "a"), "a");
  EXPECT_EQ(propose(second, "b"), "ab");

  for (TestNode* one : {&first, &second}) one->close();
  TestNode late = client("late");
  const Result<> alone = open_group(late, true, kKey, kSecond);
  ASSERT_FALSE(alone);
  EXPECT_EQ(alone.error().code, Code::DEADLINE_EXCEEDED);
  first = client("first");
  second = client("second");
  for (TestNode* one : {&first, &second, &late}) ASSERT_TRUE(open_group(*one, true));
  EXPECT_EQ(query(late), "ab");
}

TEST_F(NamedGroupTest, ItCanBeFoundedAgainWhenItsLastNodeHasLeft) {
  ASSERT_TRUE(open_group(member_, true));
  EXPECT_EQ(propose(member_, "a"), "a");
  ASSERT_TRUE(
      wait_for<void>([&](auto done) { member_.node->leave_group(kNumber, kCallTimeout, std::move(done)); }));
  TestNode other = client("other");
  ASSERT_TRUE(open_group(other, true));
  EXPECT_EQ(propose(other, "b"), "b");
}

TEST_F(NamedGroupTest, AWrongKeyAndOtherBadInputAreRefused) {
  TestNode other = client("other"), plain = open(options(Mode::client, "", ticket_));
  EXPECT_EQ(open_group(other, false, kKey, 300 * kMillisecond).error().code, Code::DEADLINE_EXCEEDED);
  ASSERT_TRUE(open_group(member_, true));
  for (const bool found : {false, true})
    EXPECT_EQ(open_group(other, found, "not the key of the group").error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(open_group(other, false, "short").error().code, Code::INVALID_ARGUMENT);
  EXPECT_EQ(open_group(plain, false).error().code, Code::UNSUPPORTED);
  EXPECT_EQ(open_group(member_, true).error().code, Code::ALREADY_EXISTS);
  ASSERT_TRUE(open_group(other, false));
  EXPECT_EQ(propose(other, "a"), "a");
}

TEST(GroupKey, AProofHoldsOnlyForItsGroupItsNodesAndItsDirection) {
  NodeId network, a, b, c;
  a.key[0] = 1, b.key[0] = 2, c.key[0] = 3;
  const named_groups::GroupKey key(network, kName, kKey);
  const Bytes proof = key.proof(a, b);
  EXPECT_TRUE(key.accepts(proof, a, b));
  EXPECT_FALSE(key.accepts(proof, b, a) || key.accepts(proof, c, b) || key.accepts(proof, a, c));
  EXPECT_FALSE(key.accepts("", a, b));
  EXPECT_FALSE(named_groups::GroupKey(network, "other", kKey).accepts(proof, a, b));
  EXPECT_FALSE(named_groups::GroupKey(c, kName, kKey).accepts(proof, a, b));
}

}  // namespace
}  // namespace aspen::node
