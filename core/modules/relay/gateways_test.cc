#include <gmock/gmock.h>

#include "core/modules/relay/gateway_list.h"
#include "core/modules/relay/test_world.h"

namespace aspen::relay {
namespace {

using MemberUrls = std::array<const char*, 3>;

// A client and three members. The members reach each other by UDP.
struct Office {
  Office(const MemberUrls& urls, uint64_t seed, const Settings& settings = {}) : world(seed) {
    for (const std::string url : urls)
      members.push_back(&world.add(mesh::NatClass::open, {.relay = !url.empty(), .url = url}));
    client = &world.add(mesh::NatClass::open, settings);
  }
  void block_udp() { world.dead.insert(client->public_host); }
  void open_udp() { world.dead.clear(); }
  net::Tunnels& tunnels() const { return *client->endpoint->paths()->tunnels(); }
  bool connect(DurationNs limit) {
    // A member is connected half a round trip after the client. Until then its end cannot change its path.
    const auto dialed = [&](TestHost* member) {
      return client->connect(*member)->connected() && member->sees(*client);
    };
    if (!world.until([&] { return std::ranges::count_if(members, dialed) == std::ssize(members); }, limit))
      return false;
    streams.clear();
    for (TestHost* member : members) streams.emplace_back(*client->connect(*member));
    return true;
  }
  bool echoes(size_t bytes) {
    const Bytes frame = std::to_string(world.env.random_u64()) + Bytes(bytes, 'x');
    for (net::EchoClient& one : streams) {
      one.frames.clear();
      if (one.stream == nullptr || !one.stream->send(frame)) return false;
    }
    const auto echoed = [&](const net::EchoClient& one) { return one.frames == std::vector{frame}; };
    return world.until([&] { return std::ranges::all_of(streams, echoed); });
  }
  // The path if both ends agree on it.
  std::string path(const TestHost& member) const {
    const net::Connection* there = client->endpoint->find(member.id());
    const net::Connection* back = member.endpoint->find(client->id());
    return there != nullptr && back != nullptr && std::string(there->path()) == back->path() ? there->path()
                                                                                             : "";
  }
  bool all_on_udp() const {
    return std::ranges::all_of(members, [&](TestHost* member) { return path(*member) == "direct"; });
  }

  std::deque<net::EchoClient> streams;
  World world;
  std::vector<TestHost*> members;
  TestHost* client = nullptr;
};

using Tunnelling = testing::TestWithParam<MemberUrls>;
INSTANTIATE_TEST_SUITE_P(Layouts, Tunnelling,
                         testing::Values(MemberUrls{"ws://a", "", ""},
                                         MemberUrls{"ws://a", "ws://b", "ws://c"},
                                         MemberUrls{"ws://balancer", "ws://balancer", "ws://balancer"}));

TEST_P(Tunnelling, OpensNoTunnelWhileUdpWorks) {
  Office office(GetParam(), 1);
  ASSERT_TRUE(office.connect(kSecond));
  office.world.wait(10 * kSecond);
  EXPECT_EQ(office.world.web.opened, 0);
}

TEST_P(Tunnelling, ReturnsToUdpEvenWithoutHolePunching) {
  Office office(GetParam(), 1, {.punch = false});
  office.block_udp();
  ASSERT_TRUE(office.connect(kSecond));
  office.world.wait(kSecond);
  const uint64_t opened = office.world.web.opened;
  office.world.wait(60 * kSecond);
  EXPECT_EQ(office.world.web.opened, opened);
  office.open_udp();
  EXPECT_TRUE(office.world.until([&] { return office.tunnels().size() == 0; }, 90 * kSecond));
  EXPECT_TRUE(office.echoes(100));
}

TEST_P(Tunnelling, ReplacesATunnelThatCarriesNothing) {
  Office office(GetParam(), 1);
  office.block_udp();
  ASSERT_TRUE(office.connect(kSecond));
  office.world.web.black_holes = office.world.web.opened;
  office.world.wait(4 * kSecond);
  EXPECT_TRUE(office.echoes(100));
}

TEST_P(Tunnelling, ReplacesATunnelThatNeverOpens) {
  Office office(GetParam(), 1);
  office.block_udp();
  office.world.web.black_holes = 3;
  ASSERT_TRUE(office.connect(4 * kSecond));
  EXPECT_TRUE(office.echoes(100));
}

TEST_P(Tunnelling, AnyOrderOfFaultsKeepsEveryStream) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Office office(GetParam(), seed);
    World& world = office.world;
    if (seed % 2 == 0) office.block_udp();
    if (seed % 3 == 0) office.client->known_relays.clear();  // it is outside the mesh
    ASSERT_TRUE(office.connect(kSecond));
    for (int step = 0; step < 12; ++step) {
      const uint64_t fault = world.env.random_u64() % 4;
      if (fault == 0) office.open_udp();
      if (fault == 1) office.block_udp();
      for (uint64_t number = 1; fault == 2 && number <= world.web.opened; ++number)
        office.tunnels().close(net::tunnel_address(number), {Code::UNAVAILABLE, "the proxy restarts"});
      ASSERT_TRUE(office.echoes(world.env.random_u64() % 20'000)) << "step " << step << ", fault " << fault;
      world.wait(static_cast<DurationNs>(world.env.random_u64() % (6 * kSecond)));
    }
    office.open_udp();
    EXPECT_TRUE(
        world.until([&] { return office.all_on_udp() && office.tunnels().size() == 0; }, 45 * kSecond));
  }
}

TEST(Tunnels, ToThePeerReplaceARelay) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Office office({"ws://a", "ws://b", "ws://c"}, seed);
    ASSERT_TRUE(office.connect(kSecond));
    office.block_udp();
    office.world.wait(4 * kSecond);
    for (const TestHost* member : office.members) EXPECT_EQ(office.path(*member), "tcp") << seed;
  }
}

TEST(Tunnels, AtDifferentGatewaysJoinANodeOutsideTheMesh) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    World world(seed);
    for (int i = 0; i < 6; ++i) world.add(mesh::NatClass::open, {.relay = true, .url = "ws://balancer"});
    TestHost& leader = world.add(mesh::NatClass::open);
    TestHost& client = world.add(mesh::NatClass::open);
    client.known_relays.clear();
    world.dead = {leader.public_host, client.public_host};
    world.wait(2 * kSecond);
    EXPECT_NE(world.connect(client, leader), nullptr) << seed;
  }
}

TEST(Tunnels, ToAGatewayLeadToANodeWithoutAUrl) {
  Office office({"ws://a", "", ""}, 1);
  office.block_udp();
  office.client->known_relays.clear();
  EXPECT_NE(office.world.connect(*office.client, *office.members[2]), nullptr);
}

TEST(Tunnels, ThatFailAreNamedInTheDialsError) {
  Office office({"ws://a", "", ""}, 1);
  office.world.web.listeners.clear();
  office.block_udp();
  ASSERT_FALSE(office.connect(kSecond));
  EXPECT_EQ(office.client->endpoint->paths()->describe_tunnels(), "ws://a (Connection refused)");
  ASSERT_TRUE(office.world.until([&] { return !office.client->disconnected.empty(); }, 6 * kSecond));
  EXPECT_THAT(office.client->disconnected[0].second.message,
              testing::HasSubstr("ws://a (Connection refused)"));
}

TEST(Tunnels, OfAThirdNodeCannotTakeAConnection) {
  Office office({"ws://a", "", ""}, 1);
  ASSERT_TRUE(office.connect(kSecond));
  net::Paths& thief = *office.members[1]->endpoint->paths();
  thief.tunnels()->set_listener({[](auto&, auto&) {}, [](auto&, auto&) {}});
  const Bytes forged(kProofBytes, 'x');
  thief.send_raw(codec::encode(TunnelProbe{office.client->id(), {false, 1, forged}}),
                 *thief.tunnels()->open("ws://a"), {});
  office.world.wait(kSecond);
  EXPECT_EQ(office.members[0]->statistics().invalid_packets, 1);
  EXPECT_EQ(office.members[0]->statistics().fallbacks, 0);
}

TEST(GatewayList, TakesValidUrlsOfUnrestrictedNodesAndKeepsThoseOfFailedOnes) {
  GatewayList list;
  mesh::Peer peer{{.node = {}, .addresses = {"10.0.0.1:7", "ws://a/b"}},
                  {.roles = crypto::kRoleClient, .scope = "team/"}};
  list.update(peer);
  EXPECT_TRUE(list.all().empty());
  peer.membership.scope.clear();
  list.update(peer);
  EXPECT_EQ(list.live().size(), 1);
  peer.state = mesh::State::failed;
  list.update(peer);
  EXPECT_TRUE(list.live().empty());
  EXPECT_EQ(list.all().size(), 1);
  peer.record.addresses = {"ws://a/b c"};
  list.update(peer);
  EXPECT_TRUE(list.all().empty());
}

TEST(GatewayList, PutsUrlsIntoATicketOnceAndUnderMembers) {
  const NodeId member = net::key_of(1).id();
  const NodeId relay = net::key_of(2).id();
  std::vector<crypto::TicketPeer> peers{{member, "a:1"}};
  add_urls(peers, {{relay, "ws://r"}, {member, "ws://r"}});
  EXPECT_EQ(peers, (std::vector<crypto::TicketPeer>{{member, "ws://r"}, {member, "a:1"}}));
}

}  // namespace
}  // namespace aspen::relay
