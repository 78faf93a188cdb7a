// Every fault of the network, what it does to packets and to the connections above them, and that a seed
// replays.
#include "core/lab/world/network.h"

#include <algorithm>
#include <set>

#include "core/base/buggify.h"
#include "core/lab/world/network_test_world.h"

namespace aspen::lab::network_test {
namespace {

using net::Connection;
using net::EchoClient;
using net::kEcho;
using net::kSink;

// Two bare sockets: what happens to packets, and when.
struct PacketTest : testing::Test {
  Events events;
  Network network{events, Random(3)};
  Host x{events, Random(1), "x"}, y{events, Random(2), "y"};
  std::unique_ptr<net::DatagramSocket> from = *network.open_socket(x, "10.0.0.1:1");
  std::unique_ptr<net::DatagramSocket> to = *network.open_socket(y, "10.0.0.2:1");
  std::vector<std::pair<TimeNs, int>> arrived;

  PacketTest() {
    auto take = [this](const net::Address& sender, BytesView packet) {
      EXPECT_EQ(sender.to_string(), "10.0.0.1:1");
      arrived.emplace_back(events.now(), std::stoi(std::string(packet.substr(0, packet.find(' ')))));
    };
    to->set_callbacks([this, take] { to->receive(take); }, [] {});
  }
  void send(int number, size_t size = 100) {
    Bytes packet = std::to_string(number) + " ";
    packet.resize(size, '.');
    std::copy(packet.begin(), packet.end(), from->reserve());
    from->commit(size, *net::Address::parse("10.0.0.2:1"));
  }
  void run(DurationNs time = 10 * kSecond) {
    TimeNs end = events.now() + time;
    while (events.run_next(end)) {
    }
  }
  void send_many(int count) {
    for (int i = 0; i < count; ++i) send(i);
    run();
  }
  int overtaken() const {
    int count = 0;
    for (size_t i = 1; i < arrived.size(); ++i) count += arrived[i].second < arrived[i - 1].second;
    return count;
  }
};

TEST_F(PacketTest, LatencyIsExactAndKeepsTheOrder) {
  network.faults = {.latency = 3 * kMillisecond};
  TimeNs begin = events.now();
  send_many(10);
  ASSERT_EQ(arrived.size(), 10u);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(arrived[i], std::pair(begin + 3 * kMillisecond, i));
}

TEST_F(PacketTest, JitterSpreadsAndOvertakes) {
  network.faults = {.latency = kMillisecond, .jitter = 2 * kMillisecond};
  TimeNs begin = events.now();
  send_many(200);
  ASSERT_EQ(arrived.size(), 200u);
  EXPECT_LT(arrived.front().first, begin + 1200 * kMicrosecond);
  EXPECT_GE(arrived.front().first, begin + kMillisecond);
  EXPECT_GT(arrived.back().first, begin + 2800 * kMicrosecond);
  EXPECT_LE(arrived.back().first, begin + 3 * kMillisecond);
  EXPECT_GT(overtaken(), 20);
}

TEST_F(PacketTest, ATailIsLongAndRare) {
  network.faults = {.latency = kMillisecond, .tail = 0.1, .tail_mean = 50 * kMillisecond};
  TimeNs begin = events.now();
  send_many(1000);
  auto late = std::ranges::count_if(arrived, [&](auto& a) { return a.first > begin + kMillisecond; });
  EXPECT_GT(late, 60);
  EXPECT_LT(late, 150);
  EXPECT_GT(arrived.back().first, begin + 100 * kMillisecond);
}

TEST_F(PacketTest, ReorderingHoldsSomeBack) {
  network.faults = {.latency = kMillisecond, .reorder = 0.2, .reorder_delay = 5 * kMillisecond};
  TimeNs begin = events.now();
  for (int i = 0; i < 100; ++i) send(i);
  run();
  EXPECT_GT(overtaken(), 2);
  EXPECT_LE(arrived.back().first, begin + 6 * kMillisecond);
}

TEST_F(PacketTest, BandwidthQueuesAndThenDrops) {
  network.faults = {.latency = kMillisecond, .bytes_per_second = 1'000'000};
  TimeNs begin = events.now();
  for (int i = 0; i < 1000; ++i) send(i, 1000);
  run();
  EXPECT_EQ(arrived[0].first, begin + 2 * kMillisecond);
  EXPECT_EQ(arrived[9].first, begin + 11 * kMillisecond);
  EXPECT_EQ(arrived.size(), 501u);
  EXPECT_EQ(network.counters().lost, 499u);
}

TEST_F(PacketTest, LossAndRepetitionAreCounted) {
  network.faults = {.loss = 0.3, .repeat = 0.2};
  send_many(1000);
  EXPECT_EQ(network.counters().sent, 1000u);
  EXPECT_NEAR(static_cast<double>(network.counters().lost), 300, 60);
  EXPECT_NEAR(static_cast<double>(network.counters().repeated), 140, 50);
  EXPECT_EQ(network.counters().delivered, arrived.size());
  EXPECT_EQ(arrived.size(), 1000 - network.counters().lost + network.counters().repeated);
}

TEST_F(PacketTest, FaultsOfOneLinkHoldForItAndItsDirectionOnly) {
  network.set_faults("10.0.0.1:1", "y", {.loss = 1});
  send_many(5);
  EXPECT_TRUE(arrived.empty());
  network.set_faults("10.0.0.1:1", "y", {});
  network.set_faults("y", "x", {.loss = 1});
  send_many(5);
  EXPECT_EQ(arrived.size(), 5u);
}

TEST_F(PacketTest, ACutCatchesWhatIsUnderWay) {
  network.faults = {.latency = 10 * kMillisecond};
  send(1);
  run(5 * kMillisecond);
  network.cut("x", "y");
  run();
  EXPECT_TRUE(arrived.empty());
  network.heal("y", "x");  // the other direction
  send_many(1);
  EXPECT_TRUE(arrived.empty());
  network.heal("x", "y");
  send_many(1);
  EXPECT_EQ(arrived.size(), 1u);
}

TEST_F(PacketTest, ADeadHostNeitherSendsNorHears) {
  x.kill();
  send_many(1);
  EXPECT_EQ(network.counters().sent, 0u);
  auto again = network.open_socket(y, "10.0.0.1:1");  // its address is free
  ASSERT_TRUE(again);
  EXPECT_EQ(network.open_socket(y, "10.0.0.2:1").error().code, Code::IN_USE);
}

TEST_F(PacketTest, TheTraceTellsWhatHappened) {
  std::vector<std::string> lines;
  network.trace = [&](const char* what, uint32_t from, uint32_t to, size_t bytes) {
    std::string source = network.address_of(from);
    std::string target = network.address_of(to);
    lines.push_back(fmt::format("{} {} {} {}", what, source, target, bytes));
  };
  send_many(1);
  network.cut("x", "y");
  send_many(1);
  EXPECT_EQ(lines,
            (std::vector<std::string>{"send 10.0.0.1:1 10.0.0.2:1 100", "deliver 10.0.0.1:1 10.0.0.2:1 100",
                                      "send 10.0.0.1:1 10.0.0.2:1 100", "lose 10.0.0.1:1 10.0.0.2:1 100"}));
}

// Connections under faults, with either endpoint.
class FaultsTest : public ContractTest {};

INSTANTIATE_TEST_SUITE_P(Transports, FaultsTest, testing::Values(Transport::quic, Transport::simulated),
                         [](const auto& info) {
                           return info.param == Transport::quic ? "quic" : "simulated";
                         });

Bytes numbered(size_t stream, size_t index) {
  return pattern((index * 37 + stream) % 700 + (index % 10 == 9 ? 40'000 : 0),
                 static_cast<uint32_t>(stream * 1000 + index));
}

TEST_P(FaultsTest, StreamsStayCorrect) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    World other(GetParam(), seed);
    other.network.faults = {.latency = kMillisecond,
                            .jitter = kMillisecond,
                            .tail = 0.05,
                            .tail_mean = 10 * kMillisecond,
                            .bytes_per_second = 5'000'000,
                            .loss = 0.02 * static_cast<double>(seed % 6),
                            .repeat = 0.05,
                            .reorder = 0.05};
    auto x = other.machine(1), y = other.machine(2);
    other.open(*x, 1);
    other.open(*y, 2);
    Connection* connection = dial(*x, *y);
    ASSERT_TRUE(other.until([&] { return x->node.sees(y->node) && y->node.sees(x->node); })) << seed;
    constexpr size_t kStreams = 4;
    constexpr size_t kFrames = 50;
    std::vector<std::unique_ptr<EchoClient>> clients;
    x->host.deliver([&] {
      for (size_t s = 0; s < kStreams; ++s) clients.push_back(std::make_unique<EchoClient>(*connection));
    });
    for (size_t f = 0; f < kFrames; ++f) {
      x->host.deliver([&] {
        for (size_t s = 0; s < kStreams; ++s) ASSERT_TRUE(clients[s]->stream->send(numbered(s, f)));
      });
      other.pass(5 * kMillisecond);
    }
    x->host.deliver([&] {
      for (auto& c : clients) c->stream->finish();
    });
    ASSERT_TRUE(other.until(
        [&] { return std::ranges::all_of(clients, [](auto& c) { return c->end.has_value(); }); }));
    for (size_t s = 0; s < kStreams; ++s) {
      EXPECT_EQ(clients[s]->end->code, Code::OK) << clients[s]->end->to_string();
      ASSERT_EQ(clients[s]->frames.size(), kFrames);
      for (size_t f = 0; f < kFrames; ++f) EXPECT_TRUE(clients[s]->frames[f] == numbered(s, f));
    }
    if (seed % 6 != 0) EXPECT_GT(other.network.counters().lost, 5u) << seed;
  }
}

TEST_P(FaultsTest, LossCostsTimeNotData) {
  auto time_of_echo = [&](double loss) {
    World other(GetParam(), 5);
    auto x = other.machine(1), y = other.machine(2);
    other.open(*x, 1);
    other.open(*y, 2);
    Connection* connection = dial(*x, *y);
    EXPECT_TRUE(other.until([&] { return x->node.sees(y->node) && y->node.sees(x->node); }));
    other.network.faults.loss = loss;
    std::unique_ptr<EchoClient> echo;
    TimeNs begin = other.events.now();
    for (size_t i = 0; i < 50; ++i) {
      x->host.deliver([&] {
        if (!echo) echo = std::make_unique<EchoClient>(*connection);
        EXPECT_TRUE(echo->stream->send("x"));
      });
      EXPECT_TRUE(other.until([&] { return echo->frames.size() == i + 1; }));
    }
    return other.events.now() - begin;
  };
  DurationNs clean = time_of_echo(0);
  DurationNs lossy = time_of_echo(0.25);
  EXPECT_LT(clean, 50 * kMillisecond);
  EXPECT_GT(lossy, 3 * clean);
  EXPECT_LT(lossy, 5 * kSecond);
}

// What is missing on one stream holds up that stream, not another.
TEST_P(FaultsTest, StreamsOvertakeEachOther) {
  Connection* connection = connect();
  std::vector<Bytes> order;
  b->node.options.subprotocols.clear();
  world.network.faults = {.latency = kMillisecond, .loss = 0.2};
  std::vector<std::unique_ptr<EchoClient>> clients;
  for (int i = 0; i < 60; ++i) {
    a->host.deliver([&] {
      if (i < 6) clients.push_back(std::make_unique<EchoClient>(*connection, kSink));
      ASSERT_TRUE(clients[static_cast<size_t>(i) % 6]->stream->send(std::to_string(100 + i)));
    });
    world.pass(kMillisecond);
  }
  ASSERT_TRUE(world.until([&] { return b->node.sunk.size() == 60; }));
  EXPECT_FALSE(std::ranges::is_sorted(b->node.sunk));
  for (int stream = 0; stream < 6; ++stream) {
    std::vector<Bytes> own;
    for (const Bytes& frame : b->node.sunk) {
      if ((std::stoi(frame) - 100) % 6 == stream) own.push_back(frame);
    }
    EXPECT_TRUE(std::ranges::is_sorted(own));
  }
}

TEST_P(FaultsTest, DatagramsAreLostRepeatedAndReordered) {
  Connection* connection = connect();
  world.network.faults = {.latency = kMillisecond, .jitter = 5 * kMillisecond, .loss = 0.2, .repeat = 0.2};
  for (int i = 0; i < 300; ++i) {
    a->host.deliver([&] { ASSERT_TRUE(connection->send_datagram(kSink, std::to_string(1000 + i))); });
    world.pass(kMillisecond);
  }
  world.pass(kSecond);
  EXPECT_FALSE(std::ranges::is_sorted(b->node.sunk));
  std::vector<Bytes> once = b->node.sunk;
  std::ranges::sort(once);
  auto repeated = std::ranges::unique(once);
  once.erase(repeated.begin(), repeated.end());
  EXPECT_LT(once.size(), 280u);
  EXPECT_GT(once.size(), 200u);
  // QUIC drops the packet that came twice.
  if (GetParam() == Transport::simulated) EXPECT_GT(b->node.sunk.size(), once.size() + 20);
}

TEST_P(FaultsTest, RepeatedHandshakesMakeOneConnection) {
  world.network.faults = {.latency = kMillisecond, .jitter = 3 * kMillisecond, .repeat = 1};
  Connection* connection = connect();
  auto echo = client(*connection);
  send(*echo, "x");
  ASSERT_TRUE(world.until([&] { return echo->frames.size() == 1; }));
  world.pass(10 * kSecond);
  EXPECT_TRUE(joined());
  EXPECT_EQ(a->node.connected.size(), 1u);
  EXPECT_EQ(b->node.connected.size(), 1u);
  EXPECT_EQ(b->node.streams, 1);
}

// What only the simulated endpoint can be told to do.
class ResetTest : public ContractTest {};

INSTANTIATE_TEST_SUITE_P(Simulated, ResetTest, testing::Values(Transport::simulated));

TEST_P(ResetTest, EndsTheConnectionAtBothEnds) {
  auto echo = client(*connect());
  world.network.reset("n1", "n2");
  ASSERT_TRUE(world.until([&] { return !a->node.disconnected.empty() && !b->node.disconnected.empty(); },
                          kMillisecond));
  EXPECT_EQ(a->node.disconnected[0].second.code, Code::CONNECTION_LOST);
  EXPECT_EQ(b->node.disconnected[0].second.code, Code::CONNECTION_LOST);
  EXPECT_EQ(echo->end->code, Code::CONNECTION_LOST);
  EXPECT_EQ(world.network.counters().resets, 2u);
  dial(*b, *a);
  ASSERT_TRUE(world.until([&] { return joined(); }, kSecond));
}

TEST_P(ResetTest, AtOneEndIsNoticedByTheOtherWhenItSends) {
  auto echo = client(*connect());
  send(*echo, "x");
  ASSERT_TRUE(world.until([&] { return echo->frames.size() == 1; }));
  world.pass(100 * kMillisecond);
  world.network.reset_end("n2", "n1");
  world.pass(100 * kMillisecond);
  EXPECT_EQ(b->node.disconnected.size(), 1u);
  EXPECT_TRUE(a->node.disconnected.empty());
  send(*echo, "y");
  ASSERT_TRUE(world.until([&] { return !a->node.disconnected.empty(); }, kSecond));
  EXPECT_EQ(a->node.disconnected[0].second.code, Code::CONNECTION_LOST);
}

// A mesh that is kept busy while everything happens to it. Each stream must have delivered the first frames
// of what was sent on it, in order; every connection must have ended once for each time it began.
class Chaos {
 public:
  Chaos(Transport transport, uint64_t seed, size_t machines)
      : world(transport, seed), random(Random(seed).fork("chaos")), nodes(machines) {
    world.network.trace = [this](const char* what, uint32_t from, uint32_t to, size_t size) {
      log += fmt::format("{} {} {} {} {}\n", world.events.now(), what, from, to, size);
    };
    for (size_t i = 0; i < machines; ++i) start(i);
  }

  void run(int steps) {
    for (int step = 0; step < steps; ++step) {
      disturb();
      for (size_t i = 0; i < nodes.size(); ++i) work(i);
      world.pass(random.between(0, 60 * kMillisecond));
    }
    world.network.heal();
    world.network.faults = {};
    for (Node& node : nodes) node.machine->host.resume();
    for (int round = 0; round < 40 && !whole(); ++round) {
      for (size_t i = 0; i < nodes.size(); ++i) work(i);
      world.pass(kSecond);
    }
  }
  bool whole() {
    for (Node& from : nodes) {
      for (Node& to : nodes) {
        if (&from != &to && !from.machine->node.sees(to.machine->node)) return false;
      }
    }
    return true;
  }

  World world;
  Random random;
  std::string log;
  uint64_t delivered = 0;
  uint64_t ended = 0;

 private:
  struct Node {
    std::unique_ptr<Machine> machine;
    std::vector<std::pair<net::Stream*, uint64_t>> out;  // and the frames sent on it
    std::map<NodeId, int> live;
  };

  std::string address(size_t i) { return "10.0.0." + std::to_string(i + 1) + ":4000"; }

  void start(size_t i) {
    if (nodes[i].machine) retired.push_back(std::move(nodes[i].machine));
    nodes[i] = Node{};
    nodes[i].machine = world.machine(static_cast<int>(i) + 1);
    Node& node = nodes[i];
    Machine* machine = node.machine.get();
    machine->node.options.subprotocols[1].on_stream = [this, machine](net::Stream& stream) {
      auto next = std::make_shared<uint64_t>(0);
      stream.on_frame([this, next, machine](Bytes frame) {
        EXPECT_FALSE(machine->host.dead());
        EXPECT_EQ(frame.substr(0, frame.find(' ')), std::to_string((*next)++));
        ++delivered;
      });
      stream.on_close([this](const Error&) { ++ended; });
    };
    machine->node.then_connected = [this, i, machine](Connection& connection) {
      if (nodes[i].machine.get() == machine) EXPECT_EQ(++nodes[i].live[connection.peer()], 1);
    };
    machine->node.then_disconnected = [this, i, machine](Connection& connection, const Error&) {
      if (nodes[i].machine.get() == machine && nodes[i].live[connection.peer()] > 0) {
        --nodes[i].live[connection.peer()];
      }
    };
    world.open(*machine, static_cast<int>(i) + 1);
  }

  void work(size_t i) {
    Node& node = nodes[i];
    Machine& machine = *node.machine;
    if (machine.host.paused()) return;
    machine.host.deliver([&] {
      for (size_t j = 0; j < nodes.size(); ++j) {
        if (j == i) continue;
        NodeId peer = nodes[j].machine->node.id();
        Connection* connection = machine.node.endpoint->find(peer);
        if (connection == nullptr) {
          EXPECT_TRUE(machine.node.endpoint->connect(peer, address(j)));
        } else if (random.chance(0.2)) {
          open_stream(node, *connection);
        } else if (random.chance(0.2)) {
          EXPECT_TRUE(connection->send_datagram(kSink, "datagram"));
        } else if (random.chance(0.02)) {
          connection->close(Code::SHUTDOWN, "chaos");
        }
      }
      send_frames(node);
    });
  }

  void open_stream(Node& node, Connection& connection) {
    auto opened = connection.open_stream(kSink);
    if (!opened) return;
    node.out.emplace_back(*opened, 0);
    (*opened)->on_close([this, &node, stream = *opened](const Error&) {
      std::erase_if(node.out, [&](auto& open) { return open.first == stream; });
      ++ended;
    });
  }

  void send_frames(Node& node) {
    size_t size = static_cast<size_t>(random.between(0, 3000));
    for (auto& [stream, sent] : node.out) {
      Bytes frame = std::to_string(sent) + " ";
      frame.resize(std::max(frame.size(), size), '.');
      if (stream->send(std::move(frame))) ++sent;
    }
    if (node.out.size() > 20) {
      for (auto& [stream, sent] : node.out) stream->finish();
    }
  }

  void disturb() {
    size_t i = random.below(nodes.size());
    size_t j = random.below(nodes.size());
    std::string one = "n" + std::to_string(i + 1), other = "n" + std::to_string(j + 1);
    switch (random.below(24)) {
      case 0:
        return world.network.cut(one, other);
      case 1:
        return world.network.partition({one}, {other});
      case 2:
        return world.network.heal();
      case 3:
        return world.network.reset(one, other);
      case 4:
        return world.network.reset_end(one, other);
      case 5:
        return nodes[i].machine->host.pause();
      case 6:
        return nodes[i].machine->host.resume();
      case 7:
        if (!random.chance(0.3)) return;
        nodes[i].machine->host.kill();
        return start(i);
      case 8:
        world.network.faults = {.latency = random.between(0, 5 * kMillisecond),
                                .jitter = random.between(0, 5 * kMillisecond),
                                .tail = 0.02,
                                .tail_mean = 20 * kMillisecond,
                                .loss = random.unit() * 0.2,
                                .repeat = random.unit() * 0.2,
                                .reorder = random.unit() * 0.2};
        return;
      case 9:
        world.network.faults.bytes_per_second = random.chance(0.5) ? 0 : 2'000'000;
        return;
      default:
        return;
    }
  }

  std::vector<Node> nodes;
  std::vector<std::unique_ptr<Machine>> retired;  // ghosts
};

class ChaosTest : public testing::TestWithParam<uint64_t> {};

TEST_P(ChaosTest, LeavesAWholeMesh) {
  Chaos chaos(Transport::simulated, GetParam(), 4);
  chaos.run(600);
  EXPECT_TRUE(chaos.whole());
  EXPECT_GT(chaos.delivered, 1000u);
}

class QuicChaosTest : public testing::TestWithParam<uint64_t> {};

TEST_P(QuicChaosTest, LeavesAWholeMesh) {
  Chaos chaos(Transport::quic, GetParam(), 3);
  chaos.run(200);
  EXPECT_TRUE(chaos.whole());
  EXPECT_GT(chaos.delivered, 100u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ChaosTest, testing::Range<uint64_t>(1, 21));
INSTANTIATE_TEST_SUITE_P(Seeds, QuicChaosTest, testing::Range<uint64_t>(1, 5));

TEST(Determinism, TheSameSeedDoesTheSame) {
  auto run = [](uint64_t seed) {
    Chaos chaos(Transport::simulated, seed, 3);
    chaos.run(500);
    return chaos.log;
  };
  std::string first = run(7);
  EXPECT_GT(std::ranges::count(first, '\n'), 2000);
  EXPECT_TRUE(first == run(7));
  EXPECT_FALSE(first == run(8));
}

// With every rare path of both endpoints taken often.
class RareTest : public testing::TestWithParam<Transport> {
 protected:
  RareTest() {
    taken().clear();
    random() = Random(11);
    buggify_hook = [](const char* site) {
      if (!random().chance(0.2)) return false;
      if (std::string_view(site).contains("net-")) taken().insert(site);
      return true;
    };
  }
  ~RareTest() override { buggify_hook = nullptr; }
  static std::set<std::string>& taken() {
    static std::set<std::string> sites;
    return sites;
  }
  static Random& random() {
    static Random generator(0);
    return generator;
  }
};

INSTANTIATE_TEST_SUITE_P(Transports, RareTest, testing::Values(Transport::quic, Transport::simulated));

TEST_P(RareTest, PathsAreLegal) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Chaos chaos(GetParam(), seed, 3);
    chaos.run(200);
    EXPECT_TRUE(chaos.whole()) << seed;
    EXPECT_GT(chaos.delivered, 100u);
  }
  std::set<std::string> sites =
      GetParam() == Transport::quic
          ? std::set<std::string>{"net-send-overloaded", "net-datagram-dropped",    "net-flush-one-packet",
                                  "net-flush-later",     "net-deliver-later",       "net-prove-address",
                                  "net-ends-later",      "net-frame-per-turn",      "net-packet-ignored",
                                  "net-ack-each-packet", "net-stream-window-small", "net-train-despite-loss"}
          : std::set<std::string>{"lab-net-send-overloaded", "lab-net-datagram-dropped",
                                  "lab-net-small-packets",   "lab-net-flush-later",
                                  "lab-net-deliver-later",   "lab-net-ends-later",
                                  "lab-net-frame-per-turn"};
  EXPECT_EQ(taken(), sites);
}

// A refusal is followed by on_drain, also when nothing was waiting.
TEST_P(RareTest, ARefusedSenderIsTold) {
  World world(GetParam());
  auto a = world.machine(1), b = world.machine(2);
  world.open(*a, 1);
  world.open(*b, 2);
  a->host.deliver([&] { a->node.connect(b->node); });
  ASSERT_TRUE(world.until([&] { return a->node.sees(b->node) && b->node.sees(a->node); }));
  int sent = 0;
  int drained = 0;
  net::Stream* stream = nullptr;
  auto send = [&] {
    while (sent < 100 && stream->send("x")) ++sent;
  };
  a->host.deliver([&] {
    stream = *a->node.endpoint->find(b->node.id())->open_stream(kSink);
    stream->on_drain([&] {
      ++drained;
      send();
    });
    send();
  });
  EXPECT_TRUE(world.until([&] { return b->node.sunk.size() == 100; }));
  EXPECT_GT(drained, 5);
}

}  // namespace
}  // namespace aspen::lab::network_test
