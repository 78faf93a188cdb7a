// When connections use trains and jumbo frames, and what that costs on a bad path. All on virtual time.
#include "core/net/large_packets.h"

#include <gtest/gtest.h>

#include "core/net/simulated_network.h"
#include "core/net/test_node.h"

namespace aspen::net {
namespace {

constexpr SimulatedNetwork::Faults kNearPath{.bytes_per_second = 200e6, .queue_time = 5 * kMillisecond};
constexpr SimulatedNetwork::Faults kFastPath{};

struct BulkFlow {
  explicit BulkFlow(SimulatedNetwork::Faults faults = kNearPath) {
    network.faults = faults;
    network.tap = [this](const Address& from, const Address&, const Bytes& datagram) {
      passes = datagram.size() <= path_bytes;
      if (from.to_string() != sender.address) return;
      // The parts of a train begin alike. Ordinary packets differ after the connection id.
      const bool is_part = std::exchange(last_start, datagram.substr(0, 17)) == datagram.substr(0, 17) &&
                           (datagram[0] & 0x80) == 0 && datagram.size() > 1000;
      later_parts += is_part ? 1 : 0;
      passes = passes && !(is_part && drops_trains);
      if (passes) largest = std::max(largest, datagram.size());
    };
    network.connected = [this](const Address&, const Address&) { return passes; };
    receiver.options.subprotocols[1].on_stream = [this](Stream& in) {
      in.on_frame([this](const Bytes& frame) { received += frame == *body ? frame.size() : 0; });
    };
  }

  // Returns the seconds that it takes.
  double send(size_t bytes) {
    if (stream == nullptr) connect();
    const TimeNs began = env.now();
    received = later_parts = largest = 0;
    for (size_t sent = 0; sent < bytes; sent += body->size()) EXPECT_TRUE(stream->share(body));
    EXPECT_TRUE(run_until(executor, env, [&] { return received >= bytes; }, 60 * kSecond));
    return static_cast<double>(env.now() - began) / kSecond;
  }
  void connect() {
    sender.open(executor, network.open("10.0.0.1:1"));
    receiver.open(executor, network.open("10.0.0.2:1"));
    Connection* connection = sender.connect(receiver);
    run_until(executor, env, [] { return false; }, 2 * kSecond);
    stream = connection->open_stream(kSink).value();
  }

  size_t path_bytes = kPacketBytesMax;
  bool drops_trains = false;

  size_t received = 0;
  size_t later_parts = 0;
  size_t largest = 0;

  bool passes = true;
  Bytes last_start;
  SharedFrame body = std::make_shared<Bytes>(20'000, 'b');
  VirtualEnv env{1};
  rt::Executor executor{env};
  SimulatedNetwork network{executor, 1};
  TestNode sender{1}, receiver{2};
  Stream* stream = nullptr;
};

TEST(LargePackets, TrainsStartAtOneDatagramAndGrow) {
  BulkFlow flow(kFastPath);
  flow.send(20'000);
  EXPECT_EQ(flow.later_parts, 0U);
  flow.send(1'400'000);
  EXPECT_GT(flow.later_parts, 700U);
  EXPECT_EQ(flow.network.lost, 0U);
}

TEST(LargePackets, EitherEndOrALongPathTurnsTrainsOff) {
  BulkFlow flows[] = {BulkFlow(), BulkFlow(),
                      BulkFlow({.delay_min = 3 * kMillisecond, .delay_max = 3 * kMillisecond})};
  flows[0].sender.options.trains = flows[1].receiver.options.trains = false;
  for (BulkFlow& flow : flows) {
    flow.send(1'000'000);
    EXPECT_EQ(flow.later_parts, 0U);
  }
}

TEST(LargePackets, PartsFitASmallOrShrinkingMtu) {
  BulkFlow flow(kFastPath);
  flow.path_bytes = 1350;
  flow.send(1'400'000);
  EXPECT_GT(flow.later_parts, 700U);
  flow.path_bytes = 1232;
  EXPECT_LT(flow.send(1'400'000), 0.5);
}

TEST(LargePackets, APathThatDropsAllTrainsStillWorks) {
  BulkFlow flow;
  flow.drops_trains = true;
  EXPECT_LT(flow.send(10'000'000), 0.15);
  EXPECT_GT(flow.network.lost, 0U);
}

TEST(LargePackets, TrainsCostLittleUnderLoss) {
  for (const bool neighbours : {false, true}) {
    for (const double loss : {0.001, 0.01, 0.05}) {
      const auto seconds = [&](bool trains) {
        BulkFlow flow;
        flow.network.neighbours = neighbours;
        flow.network.faults.loss = loss;
        flow.sender.options.trains = trains;
        return flow.send(20'000'000);
      };
      EXPECT_LT(seconds(true), 1.1 * seconds(false)) << neighbours << " " << loss;
    }
  }
}

TEST(LargePackets, AfterALossTheyReturnLaterOnASlowPath) {
  constexpr uint64_t kSlow = 30'000'000;
  constexpr uint64_t kFast = 1'000'000'000;
  PacketGrowth growth;
  growth.acknowledged(1'000'000, kSecond);
  EXPECT_GE(growth.bytes_max(kSlow), 65'000U);
  growth.lost(kSecond);
  growth.acknowledged(10'000'000, kSecond);
  EXPECT_LT(growth.bytes_max(kSlow), 2 * kPacketBytesMax);
  EXPECT_GE(growth.bytes_max(kFast), 65'000U);
  growth.acknowledged(300'000'000, kSecond);
  EXPECT_GE(growth.bytes_max(kSlow), 65'000U);
}

TEST(LargePackets, JumboFramesAreUsedAsFarAsThePathCarriesThem) {
  for (const bool trains : {false, true}) {
    for (const auto [path_bytes, used] :
         {std::pair<size_t, size_t>{8952, 8952}, {8472, 8452}, {1472, 1444}}) {
      BulkFlow flow;
      flow.sender.options.trains = trains;
      flow.network.first_hop_bytes = 8952;
      flow.path_bytes = path_bytes;
      for (int i = 0; i < 8; ++i) flow.send(200'000);
      flow.network.lost = 0;
      flow.send(500'000);
      EXPECT_EQ(flow.largest, used);
      EXPECT_EQ(flow.network.lost, 0U);
      flow.path_bytes = 1472;
      EXPECT_LT(flow.send(2'000'000), 0.2);
    }
  }
}

}  // namespace
}  // namespace aspen::net
