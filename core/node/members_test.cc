// Members that an operator removes, and leadership that it hands on.
#include "core/backup/backups.h"
#include "core/net/udp_socket.h"
#include "core/node/test_cluster.h"
#include "core/node/test_hostile.h"

namespace aspen::node {
namespace {

NodeId id_of(const TestNode& node) {
  return *NodeId::parse(node.facts.id);
}

class MembersTest : public ClusterTest {
 protected:
  static Result<bool> remove(TestNode& by, const NodeId& node, DurationNs timeout = kCallTimeout) {
    return wait_for<bool>(
        [&](auto done) { by.node->remove_member(kStoreGroup, node, timeout, std::move(done)); });
  }
  static Result<NodeId> transfer(TestNode& by, const NodeId& to = {}) {
    return wait_for<NodeId>(
        [&](auto done) { by.node->transfer_leadership(kStoreGroup, to, kCallTimeout, std::move(done)); });
  }
  static size_t members_of(TestNode& node) { return node.status()["members"].size(); }
};

// Three of which one is gone for good: the others go on, take a new one in, and can lose another.
TEST_F(MembersTest, AnIdleClientFollowsTheReplacementOfTheOnlyMember) {
  auto nodes = cluster(1);
  TestNode client = open(options(Mode::client, "", ticket_));
  ASSERT_TRUE(client.put("a", "1"));
  TestNode successor = open(options(Mode::join, "1", ticket_));
  auto removed = remove(successor, id_of(nodes[0]));
  ASSERT_TRUE(removed) << removed.error().to_string();
  nodes[0].close();
  EXPECT_EQ(client.value("a"), "1");
}

TEST_F(MembersTest, ADeadMemberIsReplaced) {
  auto nodes = cluster(3);
  ASSERT_TRUE(nodes[0].put("a", "1"));
  const NodeId dead = id_of(nodes[2]);
  nodes[2].close();
  const size_t leader = leader_of(nodes);
  TestNode client = open(options(Mode::client, "", ticket_));
  auto removed = remove(client, dead);
  ASSERT_TRUE(removed) << removed.error().to_string();
  EXPECT_TRUE(*removed);
  EXPECT_EQ(members_of(nodes[leader]), 2u);
  for (size_t by : {leader, 1 - leader}) {
    auto again = remove(nodes[by], dead);
    ASSERT_TRUE(again) << again.error().to_string();
    EXPECT_FALSE(*again);
  }
  NodeId wrong = id_of(nodes[1]);
  wrong.key[7] ^= 1;
  auto refused = remove(client, wrong);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::NOT_FOUND);
  EXPECT_NE(refused.error().message.find("did you mean " + nodes[1].facts.id), std::string::npos)
      << refused.error().to_string();
  refused = remove(client, id_of(client));
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().message.ends_with("were removed")) << refused.error().to_string();

  nodes[2] = open(options(Mode::join, "3", ticket_));
  ASSERT_TRUE(eventually([&] { return members_of(client) == 3; }));
  nodes[1].close();
  EXPECT_TRUE(client.put("a", "2"));
  EXPECT_EQ(nodes[2].value("a"), "2");
}

// It does nothing while all whom it knew leave.
TEST_F(MembersTest, AClientFollowsTheMembers) {
  auto nodes = cluster(3);
  TestNode client = open(options(Mode::client, "", ticket_));
  auto others = std::vector<TestNode>();
  for (const char* name : {"4", "5", "6"}) others.push_back(open(options(Mode::join, name, ticket_)));
  for (TestNode& node : nodes) ASSERT_TRUE(remove(others[0], id_of(node)));
  ASSERT_TRUE(eventually([&] { return members_of(others[1]) == 3; }));
  std::this_thread::sleep_for(std::chrono::seconds(3));  // it asks every 2 s
  for (TestNode& node : nodes) node.close();
  auto put = client.put("a", "1");
  EXPECT_TRUE(put) << put.error().to_string();
}

TEST_F(MembersTest, AClientDoesNotWaitForMembersThatAreDown) {
  auto nodes = cluster(1);
  auto ticket = crypto::parse_ticket(ticket_, 0);
  ASSERT_TRUE(ticket);
  rt::Loop loop;
  auto silent = net::UdpSocket::open(loop, "127.0.0.1:0");
  ASSERT_TRUE(silent);
  for (uint8_t i = 1; i <= 6; ++i) {
    NodeId down;
    down.key.fill(i);
    ticket->peers.insert(ticket->peers.begin(), {down, (*silent)->local_address().to_string()});
  }
  const TimeNs began = rt::system_env().now();
  TestNode client = open(options(Mode::client, "", crypto::format_ticket(*ticket)));
  EXPECT_EQ(client.value("a"), "(absent)");
  EXPECT_LT(rt::system_env().now() - began, 5 * kSecond) << "in turn, each would take a second";
}

TEST_F(MembersTest, WhoWasRemovedStopsAndSaysSo) {
  auto nodes = cluster(3);
  ASSERT_TRUE(nodes[0].put("a", "1"));
  const size_t leader = leader_of(nodes);
  const size_t gone = (leader + 1) % 3;
  ASSERT_TRUE(*remove(nodes[leader], id_of(nodes[gone])));
  EXPECT_TRUE(eventually([&] { return nodes[gone].status()["role"] == "removed"; }));
  // What it is asked for it asks of the others.
  EXPECT_EQ(nodes[gone].value("a"), "1");
  EXPECT_TRUE(nodes[gone].put("b", "2"));
  EXPECT_EQ(nodes[leader].value("b"), "2");
  EXPECT_EQ(nodes[gone].value("a", kAnyAge), "1");
  EXPECT_EQ(members_of(nodes[leader]), 2u);
  BackupOptions backup{.dir = root_.path("backup")};
  auto made = wait_for<BackupManifest>(
      [&](auto done) { nodes[gone].node->backup(backup, kCallTimeout, std::move(done)); });
  EXPECT_TRUE(made || made.error().code == Code::UNAVAILABLE) << made.error().to_string();

  nodes[gone].close();
  NodeOptions options = nodes[gone].options;
  options.listen = nodes[gone].facts.address;
  auto reopened = try_open(options);
  if (reopened) {
    EXPECT_TRUE(eventually([&] { return reopened->status()["role"] == "removed"; }));
  } else {
    EXPECT_EQ(reopened.error().code, Code::NOT_A_MEMBER) << reopened.error().to_string();
  }
  EXPECT_EQ(members_of(nodes[leader]), 2u) << "it came back by itself";
}

TEST_F(MembersTest, WhoKnowsOnlyOneThatWasRemovedFindsTheOthers) {
  auto nodes = cluster(3);
  const size_t leader = leader_of(nodes);
  TestNode& gone = nodes[(leader + 1) % 3];
  ASSERT_TRUE(*remove(nodes[leader], id_of(gone)));
  ASSERT_TRUE(eventually([&] { return gone.status()["role"] == "removed"; }));
  crypto::Ticket ticket = *crypto::parse_ticket(ticket_, 0);
  ticket.peers = {{id_of(gone), gone.facts.address}};
  TestNode client = open(options(Mode::client, "", crypto::format_ticket(ticket)));
  EXPECT_EQ(client.status()["leader"], nodes[leader].facts.id);
  EXPECT_TRUE(client.put("a", "1"));
  auto leads = transfer(client);
  EXPECT_TRUE(leads) << leads.error().to_string();
  const crypto::Ticket made = *crypto::parse_ticket(*client.ticket(), 0);
  EXPECT_EQ(std::ranges::count(made.peers, id_of(gone), &crypto::TicketPeer::node), 0);
  auto joined = try_open(options(Mode::join, "late", crypto::format_ticket(ticket)));
  EXPECT_TRUE(joined) << joined.error().to_string();
}

// It did not hear of it, and asks.
TEST_F(MembersTest, WhoWasRemovedWhileItWasAwayIsToldSo) {
  auto nodes = cluster(3);
  ASSERT_TRUE(nodes[0].put("a", "1"));
  const size_t leader = leader_of(nodes);
  const size_t gone = (leader + 1) % 3;
  const NodeId away = id_of(nodes[gone]);
  nodes[gone].close();
  ASSERT_TRUE(*remove(nodes[leader], away));
  reopen(nodes[gone]);
  EXPECT_TRUE(eventually([&] { return nodes[gone].status()["role"] == "removed"; }));
  EXPECT_EQ(members_of(nodes[leader]), 2u) << "it came back by itself";
  EXPECT_EQ(nodes[gone].value("a"), "1");
}

TEST_F(MembersTest, ALeaderThatIsRemovedHandsOverFirst) {
  auto nodes = cluster(3);
  const size_t leader = leader_of(nodes);
  auto removed = remove(nodes[leader], id_of(nodes[leader]));
  ASSERT_TRUE(removed) << removed.error().to_string();
  EXPECT_TRUE(*removed);
  TestNode& other = nodes[(leader + 1) % 3];
  EXPECT_TRUE(other.put("a", "1"));
  EXPECT_EQ(members_of(other), 2u);
  EXPECT_TRUE(eventually([&] { return nodes[leader].status()["role"] == "removed"; }));
}

TEST_F(MembersTest, AMajorityIsLeft) {
  auto nodes = cluster(3);
  const size_t leader = leader_of(nodes);
  const size_t dead = (leader + 1) % 3;
  const size_t alive = (leader + 2) % 3;
  nodes[dead].close();
  // Until then the leader has no reason to think so.
  std::this_thread::sleep_for(std::chrono::nanoseconds(3 * nodes[leader].options.election));
  auto refused = remove(nodes[leader], id_of(nodes[alive]), kSecond);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("no majority"), std::string::npos) << refused.error().to_string();
  EXPECT_TRUE(nodes[leader].put("a", "1"));
  EXPECT_EQ(members_of(nodes[leader]), 3u);
  ASSERT_TRUE(*remove(nodes[leader], id_of(nodes[dead])));
  ASSERT_TRUE(*remove(nodes[leader], id_of(nodes[alive])));
  auto last = remove(nodes[leader], id_of(nodes[leader]));
  ASSERT_FALSE(last);
  EXPECT_EQ(last.error().code, Code::INVALID_ARGUMENT) << last.error().to_string();
  EXPECT_EQ(last.error().applied, Applied::NO);
  EXPECT_TRUE(nodes[leader].put("a", "2"));
}

// The leader has heard from it a moment ago, and does not know yet.
TEST_F(MembersTest, NobodyReliesOnOneThatHasJustDied) {
  std::vector<TestNode> nodes;
  for (size_t i = 0; i < 3; ++i) {
    NodeOptions patient = options(i == 0 ? Mode::found : Mode::join, std::to_string(i), ticket_);
    patient.election = 5 * kSecond;
    nodes.push_back(open(patient));
    if (i == 0) ticket_ = *nodes[0].ticket();
  }
  ASSERT_EQ(leader_of(nodes), 0u);
  nodes[1].close();
  auto refused = remove(nodes[0], id_of(nodes[2]), 2 * kSecond);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().message.find("no majority"), std::string::npos) << refused.error().to_string();
  EXPECT_TRUE(nodes[0].put("a", "1"));
  EXPECT_TRUE(*remove(nodes[0], id_of(nodes[1])));
}

// It takes everybody for alive at first.
TEST_F(MembersTest, ANewLeaderDoesNotRelyOnTheDead) {
  auto nodes = cluster(3);
  ASSERT_TRUE(nodes[0].put("a", "1"));
  const size_t leader = leader_of(nodes);
  const size_t dead = (leader + 1) % 3;
  const size_t other = (leader + 2) % 3;
  nodes[dead].close();
  std::this_thread::sleep_for(std::chrono::nanoseconds(3 * nodes[leader].options.election));
  ASSERT_TRUE(transfer(nodes[leader], id_of(nodes[other])));
  EXPECT_FALSE(remove(nodes[other], id_of(nodes[leader]), kSecond));
  EXPECT_TRUE(nodes[other].put("a", "2"));
}

// One that lost its data and catches up has a log that does not name it yet.
TEST_F(MembersTest, WhoCatchesUpWasNotRemoved) {
  auto nodes = cluster(3);
  // Catching up takes about as long as writing. It must outlast the delays below, and end within an open's
  // time.
  const auto enough = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  for (int i = 0; i < 40 && std::chrono::steady_clock::now() < enough; ++i)
    ASSERT_TRUE(nodes[0].put(fmt::format("k{}", i), Bytes(1u << 20, 'x')));
  const size_t victim = leader_of(nodes) == 1 ? 2 : 1;  // the founder has no ticket to join with
  TestNode& node = nodes[victim];
  NodeOptions options = node.options;
  options.listen = node.facts.address;
  for (int delay : {30, 60, 100}) {
    node.close();
    std::filesystem::remove_all(options.dir + "/journal");
    std::filesystem::remove_all(options.dir + "/state");
    std::unique_ptr<Node> first = Node::start(options, [](Result<NodeFacts>) {});
    std::this_thread::sleep_for(std::chrono::milliseconds(delay));
    (void)wait_for<void>([&](auto done) { first->close(std::move(done)); });
    first.reset();
    node = open(options);
    EXPECT_NE(node.status()["role"], "removed");
  }
}

TEST_F(MembersTest, ALearnerThatWasRemovedStaysAway) {
  auto nodes = cluster(3);
  for (int i = 0; i < 60; ++i) ASSERT_TRUE(nodes[0].put(fmt::format("k{}", i), Bytes(1u << 20, 'x')));
  const size_t leader = leader_of(nodes);
  const NodeOptions joiner = options(Mode::join, "9", ticket_);
  std::unique_ptr<Node> first = Node::start(joiner, [](Result<NodeFacts>) {});
  NodeId id;
  ASSERT_TRUE(eventually([&] {
    for (const auto& member : nodes[leader].status()["members"]) {
      if (member["role"] == "learner") id = *NodeId::parse(member["node_id"].get<std::string>());
    }
    return id != NodeId();
  }));
  std::this_thread::sleep_for(std::chrono::milliseconds(200));  // it has its answer
  (void)wait_for<void>([&](auto done) { first->close(std::move(done)); });
  first.reset();
  ASSERT_TRUE(*remove(nodes[leader], id));
  auto again = try_open(joiner);
  EXPECT_TRUE(again || again.error().code == Code::NOT_A_MEMBER) << again.error().to_string();
  EXPECT_TRUE(!again || eventually([&] { return again->status()["role"] == "removed"; }));
  EXPECT_EQ(members_of(nodes[leader]), 3u);
}

TEST_F(MembersTest, LeadershipIsHandedOn) {
  auto nodes = cluster(3);
  TestNode client = open(options(Mode::client, "", ticket_));
  for (size_t i : {0u, 1u, 2u, 2u, 0u}) {
    auto leads = transfer(client, id_of(nodes[i]));
    ASSERT_TRUE(leads) << leads.error().to_string();
    EXPECT_EQ(*leads, id_of(nodes[i]));
    EXPECT_EQ(client.status()["leader"], nodes[i].facts.id);
  }
  auto any = transfer(nodes[1]);
  ASSERT_TRUE(any) << any.error().to_string();
  EXPECT_NE(*any, id_of(nodes[0]));
  auto nobody = transfer(client, id_of(client));
  ASSERT_FALSE(nobody);
  EXPECT_EQ(nobody.error().code, Code::NOT_FOUND) << nobody.error().to_string();
  EXPECT_TRUE(client.put("a", "1"));
}

TEST_F(HostileTest, OnlyWhoMayBeAMemberSaysWhoIsOne) {
  const std::vector<std::pair<crypto::Roles, Bytes>> callers = {
      {crypto::kRoleClient, ""}, {crypto::kRolesAll, "app/"}, {crypto::kRoleClient, "app/"}};
  for (const auto& [roles, scope] : callers) {
    RawPeer peer(ticket_for(roles, scope), roles);
    for (RequestKind kind : {RequestKind::remove_member, RequestKind::transfer_leadership}) {
      Bytes body = kind == RequestKind::remove_member
                       ? encode(MemberRequest{kStoreGroup, NodeId{{7}}})
                       : encode(TransferRequest{kStoreGroup, NodeId{{7}}, NodeId()});
      auto refused = peer.request({.kind = kind, .body = std::move(body)});
      ASSERT_FALSE(refused);
      EXPECT_EQ(refused.error().code, Code::PERMISSION_DENIED) << refused.error().to_string();
    }
  }
  RawPeer peer(ticket_, crypto::kRolesAll);
  auto unknown = peer.request(
      {.kind = RequestKind::remove_member, .body = encode(MemberRequest{kStoreGroup, NodeId{{7}}})});
  ASSERT_FALSE(unknown);
  EXPECT_EQ(unknown.error().code, Code::NOT_FOUND) << unknown.error().to_string();
}

// Also when it does not say that it was a member: one that was removed before it had caught up, say.
TEST_F(HostileTest, AnIncarnationThatWasRemovedIsNotAddedAgain) {
  RawPeer peer(ticket_, crypto::kRolesAll);
  auto join = [&](raft::PeerId incarnation) {
    const JoinRequest request{kStoreGroup, incarnation, "127.0.0.1:1"};
    return peer.request({.kind = RequestKind::join, .body = encode(request)});
  };
  ASSERT_TRUE(join(777));
  const nlohmann::json members = node_.status()["members"];
  ASSERT_EQ(members.size(), 2u);
  const std::string id = members[members[0]["role"] == "learner" ? 0 : 1]["node_id"];
  ASSERT_TRUE(wait_for<bool>([&](auto done) {
    node_.node->remove_member(kStoreGroup, *NodeId::parse(id), kCallTimeout, std::move(done));
  }));
  auto again = join(777);
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, Code::NOT_A_MEMBER) << again.error().to_string();
  EXPECT_TRUE(join(778));  // it has lost its log
}

}  // namespace
}  // namespace aspen::node
