#include "core/node/successors.h"

#include "core/modules/revocation/revocations.h"
#include "core/node/test_cluster.h"

namespace aspen::node {
namespace {

class SuccessorsTest : public ClusterTest {
 protected:
  NodeOptions at(const std::string& address, Mode mode, const std::string& name,
                 const std::string& ticket = "") {
    NodeOptions made = options(mode, name, ticket);
    made.listen = address;
    return made;
  }
  NodeOptions with_secret(const std::string& address, const std::string& name,
                          std::vector<std::string> peers) {
    NodeOptions made = at(address, Mode::join, name);
    made.secret = Bytes(32, 's');
    made.expect = 1;
    made.peers = std::move(peers);
    return made;
  }
  // Also a failure if the node opens.
  static void expect_refusal(NodeOptions options, const std::string& words, DurationNs time = kCallTimeout) {
    options.open_timeout = time;
    const Result<TestNode> opened = try_open(std::move(options));
    ASSERT_FALSE(opened) << words;
    EXPECT_TRUE(opened.error().message.contains(words)) << opened.error().to_string();
  }
};

TEST_F(SuccessorsTest, RostersOfOneClusterOverlapUnlessOneHasForgotten) {
  const auto anybody = [] { return crypto::KeyPair::generate().id(); };
  Roster early{.config = {.members = {{.node = anybody()}}}},
      late{.config = {.members = {{.node = anybody()}}}};
  EXPECT_FALSE(may_be_one_cluster(early, late));
  late.config.removed = {{1, early.config.members[0].node}};
  EXPECT_TRUE(may_be_one_cluster(early, late) && may_be_one_cluster(late, early));
  late.config.removed.assign(limits::kMembersMax, {1, anybody()});
  EXPECT_TRUE(may_be_one_cluster(early, late) && may_be_one_cluster(late, early));
  early.leader = early.config.members[0].node;
  EXPECT_FALSE(may_be_one_cluster(early, late) || may_be_one_cluster(late, early));
}

TEST_F(SuccessorsTest, OnlyAMemberOfTheClusterIsASuccessor) {
  auto members = cluster(3);  // ticket_ names only the first
  ASSERT_TRUE(members[0].put("k", "v"));
  const std::string address = members[0].facts.address, current = *members[2].ticket();
  const std::string of_client = *members[2].ticket({.roles = crypto::kRoleClient});
  const NodeOptions client = options(Mode::client, "", ticket_);
  members[0].close();
  for (const auto& [heir, words] : {std::pair(at(address, Mode::found, "other"), "network"),
                                    {at(address, Mode::client, "", of_client), "has no member's ticket"},
                                    {at(address, Mode::client, "", current), "is no member"}}) {
    TestNode there = open(heir);
    expect_refusal(client, words);
    there.close();
  }
  NodeOptions data = at(address, Mode::join, "data", current);
  data.data_only = true;
  TestNode successor = open(data);
  EXPECT_EQ(open(client).value("k"), "v");

  using revocation::Revocations;
  ASSERT_TRUE((members[1].with<Revocations, revocation::Entry>(
      [&](Revocations& module, rt::Cx& cx) { return module.revoke(cx, successor.facts.id); })));
  const Result<> ended = successor.with<Revocations>(
      [](Revocations& module, rt::Cx& cx) { return module.await_revocation(cx); });
  ASSERT_EQ(ended.error().code, Code::PERMISSION_DENIED);
  expect_refusal(client, "has lost its access", 3 * kSecond);
}

TEST_F(SuccessorsTest, AClientThatClaimsToBeAMemberIsNotBelieved) {
  auto members = cluster(1);
  const crypto::Ticket ticket = *crypto::parse_ticket(ticket_, 0);
  const crypto::KeyPair key = crypto::KeyPair::generate();
  const std::string address = members[0].facts.address;
  members[0].close();
  const Roster claim{.config = {.members = {{2, key.id(), address, raft::MemberRole::voter}},
                                .removed = {{1, ticket.peers.at(0).node}}}};
  net::EndpointOptions fake;
  fake.key = &key;
  fake.network = ticket.network;
  fake.membership = *crypto::admit(ticket, key.id(), crypto::kRoleClient);
  fake.listen = address;
  fake.subprotocols = {{.id = module::kRoster, .on_stream = [&](net::Stream& stream) {
                          stream.on_frame([&](const Bytes&) { (void)stream.send(encode(claim)); });
                        }}};
  rt::Loop loop;
  auto endpoint = *net::Endpoint::open(loop, std::move(fake));
  const std::jthread thread([&] { loop.run(); });
  expect_refusal(options(Mode::client, "", ticket_), "has no member's ticket");
  loop.post([&] { endpoint.reset(); });
  loop.stop();
}

TEST_F(SuccessorsTest, ASecondClusterIsRefusedAndReportedOnBothSides) {
  TestNode first = open(with_secret("127.0.0.1:0", "first", {}));
  const std::string address = first.facts.address;
  const NodeOptions client = options(Mode::client, "", *first.ticket());
  TestNode running = open(client);
  first.close();
  TestNode second = open(with_secret(address, "second", {}));
  expect_refusal(client, "second cluster");
  EXPECT_TRUE(running.value("k").contains("second cluster"));
  first = open(with_secret("127.0.0.1:0", "first", {address}));
  for (TestNode* side : {&first, &second})
    EXPECT_TRUE(eventually([&] { return side->status().value("trouble", "").contains("second cluster"); }));
}

TEST_F(SuccessorsTest, AnUnlistedMemberKeepsTheListedFromFounding) {
  TestNode listed = open(with_secret("127.0.0.1:0", "listed", {}));
  const std::string address = listed.facts.address;
  const TestNode unlisted = open(with_secret("127.0.0.1:0", "unlisted", {address}));
  listed.close();
  expect_refusal(with_secret(address, "wiped", {address}), "waiting to join", 5 * kSecond);
}

}  // namespace
}  // namespace aspen::node
