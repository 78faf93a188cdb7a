#include <gmock/gmock.h>

#include "core/modules/relay/classify.h"
#include "core/modules/relay/test_world.h"

namespace aspen::relay {
namespace {

using testing::HasSubstr;

// Sends `bytes` and waits for their echo.
bool echoes(World& world, net::EchoClient& client, size_t bytes, DurationNs limit = 5 * kSecond) {
  const Bytes frame(bytes, static_cast<char>('a' + client.frames.size() % 26));
  const size_t before = client.frames.size();
  return client.stream != nullptr && client.stream->send(frame) &&
         world.until([&] { return client.frames.size() > before; }, limit) && client.frames.back() == frame;
}

// Two nodes that can only be relayed, and a stream between them.
struct Relaying : testing::Test {
  void start() {
    a = &world.add(NatClass::symmetric);
    b = &world.add(NatClass::symmetric);
    world.wait(100 * kMillisecond);
  }
  void open_stream() {
    net::Connection* connection = world.connect(*a, *b);
    ASSERT_NE(connection, nullptr);
    client.emplace(*connection);
    ASSERT_TRUE(echoes(world, *client, 10));
  }
  std::string dial_error() {
    a->disconnected.clear();
    a->connect(*b);
    auto failed = [this] {
      return std::ranges::find(a->disconnected, b->id(), [](auto& one) { return one.first; });
    };
    if (!world.until([&] { return failed() != a->disconnected.end(); }, 6 * kSecond)) return "";
    return failed()->second.to_string();
  }
  void inject(TestHost& from, const TestHost& to, const Envelope& envelope) {
    ASSERT_TRUE(from.endpoint->find(to.id())->send_datagram(module::kRelay, codec::encode(envelope)));
    world.wait(50 * kMillisecond);
  }

  std::optional<net::EchoClient> client;
  World world;
  TestHost* a = nullptr;
  TestHost* b = nullptr;
};

TEST(Classify, GoesByThePortsThatObserversSee) {
  auto of = [](std::initializer_list<const char*> texts) {
    std::vector<net::Address> observed;
    for (const char* text : texts) observed.push_back(*net::Address::parse(text));
    return classify({*net::Address::parse("10.0.0.1:7")}, observed);
  };
  EXPECT_EQ(of({}), NatClass::unknown);
  EXPECT_EQ(of({"10.0.0.1:7"}), NatClass::open);
  EXPECT_EQ(of({"1.1.1.1:7"}), NatClass::unknown);
  EXPECT_EQ(of({"1.1.1.1:7", "10.0.0.1:7", "1.1.1.1:7"}), NatClass::cone);
  EXPECT_EQ(of({"1.1.1.1:7", "1.1.1.1:7", "1.1.1.1:8"}), NatClass::symmetric);
  EXPECT_EQ(of({"1.1.1.1:7", "[2001:db8::1]:8"}), NatClass::unknown);
}

TEST(Settings, AreChecked) {
  EXPECT_THAT(Settings::from({.nat = "full"}).error().message, HasSubstr("open, cone, symmetric or off"));
  EXPECT_THAT(Settings::from({.relay_bytes_per_second = 5}).error().message, HasSubstr("16384"));
  EXPECT_FALSE(Settings::from({.nat = "off"})->punch);
  EXPECT_EQ(Settings::from({.nat = "cone"})->nat, NatClass::cone);
}

TEST(Punching, EveryPairConnectsAndIsDirectWhereItCanBe) {
  for (const NatClass from : kClasses) {
    for (const NatClass to : kClasses) {
      SCOPED_TRACE(fmt::format("{} to {}", static_cast<int>(from), static_cast<int>(to)));
      std::optional<net::EchoClient> client;
      World world;
      world.add_relay();
      world.add_relay();
      TestHost& a = world.add(from);
      TestHost& b = world.add(to);
      world.wait(100 * kMillisecond);
      EXPECT_EQ(a.reach.nat, from);
      EXPECT_EQ(a.reach.relays.size(), 2u);
      ASSERT_NE(world.connect(a, b), nullptr);
      client.emplace(*a.endpoint->find(b.id()));
      EXPECT_TRUE(echoes(world, *client, 30'000));
      world.wait(kSecond);
      EXPECT_EQ(a.direct(b), can_be_direct(from, to));
      EXPECT_EQ(b.direct(a), can_be_direct(from, to));
      EXPECT_EQ(a.endpoint->find(b.id())->remote_address().empty(), !can_be_direct(from, to));
    }
  }
}

TEST_F(Relaying, ARouterThatRestartsBreaksNoStream) {
  world.add_relay();
  world.add_relay();
  a = &world.add(NatClass::cone);
  b = &world.add(NatClass::cone);
  ASSERT_NO_FATAL_FAILURE(open_stream());
  ASSERT_TRUE(world.until([&] { return a->direct(*b) && b->direct(*a); }));
  b->gateway->forget_mappings();
  EXPECT_TRUE(echoes(world, *client, 10));
  EXPECT_TRUE(world.until([&] { return a->direct(*b) && b->direct(*a); }, 20 * kSecond));
  EXPECT_TRUE(echoes(world, *client, 10));
}

TEST(Punching, AStrangerAtAnOfferedAddressIsNotTakenForThePeer) {
  World world;
  world.add_relay();
  TestHost& a = world.add(NatClass::symmetric);
  TestHost& b = world.add(NatClass::symmetric);
  const auto stranger = world.network.open(b.address);
  auto answer = [&](const net::Address& from, BytesView packet) {
    if (!packet.starts_with(net::kRawPrefix)) return;
    Knock knock = *codec::decode<Knock>(packet.substr(net::kRawPrefix.size()), "knock");
    knock.answer = true;
    world.network.inject(stranger->local_address(), from, Bytes(net::kRawPrefix) + codec::encode(knock));
  };
  stranger->set_callbacks([&] { stranger->receive(answer); }, {});
  ASSERT_NE(world.connect(a, b), nullptr);
  world.wait(kPunchTime);
  EXPECT_EQ(a.statistics().punch_successes, 0u);
  EXPECT_GT(a.statistics().invalid_packets, 0u);
}

TEST_F(Relaying, AnotherNodeAtThePeersAddressDoesNotEndTheDial) {
  TestHost& relay = world.add_relay();
  start();
  TestHost& squatter = world.add(NatClass::open);
  ASSERT_TRUE(a->endpoint->connect(b->id(), squatter.address));
  EXPECT_TRUE(world.until([&] { return a->relayed(*b); }));
  EXPECT_EQ(a->via(*b), std::vector{relay.id()});
  EXPECT_FALSE(a->sees(squatter));
}

TEST_F(Relaying, ADirectConnectionFallsBackAndReturns) {
  world.add_relay();
  // These hold no connection to the relay until they need it.
  a = &world.add(NatClass::open, {.nat = NatClass::open});
  b = &world.add(NatClass::open, {.nat = NatClass::open});
  ASSERT_NO_FATAL_FAILURE(open_stream());
  EXPECT_EQ(a->connected.size(), 1u);
  world.cut(*a, *b);
  EXPECT_TRUE(echoes(world, *client, 100'000));
  EXPECT_TRUE(a->relayed(*b));
  world.cuts.clear();
  EXPECT_TRUE(world.until([&] { return a->direct(*b) && b->direct(*a); }));
  EXPECT_TRUE(echoes(world, *client, 100'000));
}

TEST_F(Relaying, UsesTwoRelaysWhenNoneReachesBoth) {
  TestHost& near = world.add_relay();
  TestHost& far = world.add_relay();
  world.cuts = {{"198.18.0.2", "198.18.0.3"}, {"198.18.0.1", "198.18.0.4"}};
  start();
  ASSERT_NO_FATAL_FAILURE(open_stream());
  EXPECT_EQ(a->via(*b), (std::vector{near.id(), far.id()}));
  EXPECT_TRUE(echoes(world, *client, 50'000));
}

TEST_F(Relaying, ANodeOutsideTheMeshAsksItsPeersWhoRelays) {
  world.add_relay();
  TestHost& member = world.add(NatClass::open);
  start();
  a = &world.add(NatClass::symmetric);
  a->known_relays.clear();
  ASSERT_NE(world.connect(*a, member), nullptr);
  open_stream();
}

TEST_F(Relaying, KeepsToItsRate) {
  constexpr uint64_t kRate = 100'000;
  TestHost& relay = world.add(NatClass::open, {.relay = true, .bytes_per_second = kRate});
  start();
  ASSERT_NO_FATAL_FAILURE(open_stream());
  const TimeNs began = world.env.now();
  EXPECT_TRUE(echoes(world, *client, 150'000, 10 * kSecond));
  const double allowed = kRate * in_seconds(world.env.now() - began) + 2 * kBytesPerSecondMin;
  EXPECT_LT(static_cast<double>(relay.statistics().forwarded_bytes), allowed);
  EXPECT_GT(relay.statistics().dropped_packets, 0u);
}

// In virtual time, so that a held acknowledgement or a pacing pause would show as a delay.
TEST_F(Relaying, AnEchoCostsFourPacketsAndNoWaiting) {
  constexpr DurationNs kHop = 10 * kMicrosecond;
  constexpr int kEchoes = 200;
  world.network.faults.delay_min = world.network.faults.delay_max = kHop;
  world.add_relay();
  start();
  ASSERT_NO_FATAL_FAILURE(open_stream());
  world.wait(kPunchTime + 100 * kMillisecond);
  const TimeNs began = world.env.now();
  const uint64_t sent = world.network.sent;
  for (int i = 0; i < kEchoes; ++i) ASSERT_TRUE(echoes(world, *client, 32));
  EXPECT_LE(world.env.now() - began, 4 * kHop * kEchoes * 11 / 10);
  EXPECT_LE(world.network.sent - sent, 4u * kEchoes * 11 / 10);
}

TEST_F(Relaying, AFailedDialListsItsPaths) {
  start();
  EXPECT_THAT(dial_error(), HasSubstr("paths tried: 10.0.0.2:7000, no relay (none is known)"));
  world.kill(*b);
  const std::string relay = world.add_relay().id().short_string();
  EXPECT_THAT(dial_error(),
              HasSubstr("10.0.0.2:7000, relay " + relay + " (it cannot reach the node either)"));
}

TEST_F(Relaying, APeerThatClosesIsHeardAtOnce) {
  world.add_relay();
  start();
  ASSERT_NO_FATAL_FAILURE(open_stream());
  b->endpoint->close(Code::SHUTDOWN, "goodbye", {});
  ASSERT_TRUE(world.until([&] { return client->end.has_value(); }, 100 * kMillisecond));
  EXPECT_EQ(client->end->code, Code::SHUTDOWN);
}

TEST_F(Relaying, BadEnvelopesAreDroppedAndCounted) {
  TestHost& relay = world.add_relay();
  start();
  TestHost& third = world.add(NatClass::open);
  ASSERT_NO_FATAL_FAILURE(open_stream());
  ASSERT_NE(world.connect(*a, third), nullptr);
  ASSERT_NE(world.connect(*b, third), nullptr);
  const Packet packet{.bytes = "x"};
  inject(third, relay, {{a->id(), relay.id(), b->id()}, false, packet});        // another sender
  inject(third, relay, {{third.id(), relay.id(), third.id()}, false, packet});  // a loop
  inject(third, relay, {{third.id(), relay.id(), a->id(), b->id(), NodeId()}, false, packet});  // three hops
  EXPECT_EQ(relay.statistics().invalid_packets, 3u);

  inject(*a, third, {{a->id(), third.id(), b->id()}, false, packet});
  EXPECT_EQ(third.statistics().forwarded_packets, 0u);
  EXPECT_GT(third.statistics().refused_packets, 0u);

  const Bytes guess(kProofBytes, 'x');
  inject(third, *b, {{a->id(), third.id(), b->id()}, false, Probe{false, 99, guess}});
  EXPECT_EQ(b->statistics().invalid_packets, 1u);
  EXPECT_EQ(b->via(*a), std::vector{relay.id()});
}

// Four nodes behind random NATs exchange numbered frames on a lossy network, while relays die and direct
// paths are cut. The oracle: no stream ends, every frame returns in order, and in the end exactly those pairs
// are direct that can be.
TEST(Scenario, StreamsSurviveEveryChangeOfPath) {
  struct Flow {
    TestHost& from;
    TestHost& to;
    std::unique_ptr<net::EchoClient> client;
    std::vector<Bytes> sent = {};
  };
  const char* given = std::getenv("ASPEN_SEEDS");
  for (uint64_t seed = 1; seed <= (given != nullptr ? std::stoull(given) : 3); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    std::mt19937_64 random(seed);
    std::vector<Flow> flows;
    World world(seed);
    world.network.faults = {
        .loss = 0.02, .repeat = 0.01, .delay_min = kMillisecond, .delay_max = 8 * kMillisecond};
    std::vector<TestHost*> relays{&world.add_relay(), &world.add_relay(), &world.add_relay()};
    std::vector<TestHost*> nodes;
    while (nodes.size() < 4) nodes.push_back(&world.add(kClasses[random() % 3]));
    for (size_t i = 0; i < nodes.size(); ++i) {
      TestHost& to = *nodes[(i + 1) % nodes.size()];
      net::Connection* connection = world.connect(*nodes[i], to);
      ASSERT_NE(connection, nullptr);
      flows.push_back({*nodes[i], to, std::make_unique<net::EchoClient>(*connection)});
    }
    std::ranges::shuffle(relays, random);
    for (size_t step = 0; step < 40; ++step) {
      if (step == 5 || step == 25) world.kill(*relays[step / 20]);
      if (const Flow& flow = flows[random() % flows.size()]; step % 8 == 0) world.cut(flow.from, flow.to);
      for (Flow& flow : flows) {
        ASSERT_FALSE(flow.client->end) << "step " << step << ": " << flow.client->end->to_string();
        flow.sent.push_back(std::to_string(step) + Bytes(random() % 3000, 'x'));
        ASSERT_TRUE(flow.client->stream->send(flow.sent.back()));
      }
      world.wait(250 * kMillisecond);
    }
    world.cuts.clear();
    auto settled = [](const Flow& flow) {
      const bool direct = can_be_direct(flow.from.nat, flow.to.nat);
      return flow.client->frames.size() == flow.sent.size() && flow.from.direct(flow.to) == direct &&
             flow.to.direct(flow.from) == direct;
    };
    EXPECT_TRUE(world.until([&] { return std::ranges::all_of(flows, settled); }, 2 * kPunchPauseMax));
    for (const Flow& flow : flows) EXPECT_TRUE(!flow.client->end && flow.client->frames == flow.sent);
  }
}

}  // namespace
}  // namespace aspen::relay
