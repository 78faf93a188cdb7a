// Packet trains on the lab's network. Each fault begins once trains are long.
#include "core/lab/world/network_test_world.h"

namespace aspen::lab::network_test {
namespace {

// Checks that every frame comes back intact. Returns the bytes sent under the faults, per byte of payload.
double cost_of_echoes(uint64_t seed, const Faults& faults) {
  constexpr size_t kFrameBytes = 600'000;
  World world(Transport::quic, seed);
  const auto near = world.machine(1);
  const auto far = world.machine(2);
  world.open(*near, 1);
  world.open(*far, 2);
  net::Connection* connection = nullptr;
  near->host.deliver([&] { connection = near->node.connect(far->node); });
  world.pass(kSecond);
  std::unique_ptr<net::EchoClient> client;
  near->host.deliver([&] { client = std::make_unique<net::EchoClient>(*connection); });
  const std::vector<Bytes> frames{pattern(kFrameBytes, seed)};
  const auto echo = [&] {
    client->frames.clear();
    near->host.deliver([&] { EXPECT_TRUE(client->stream->send(frames[0])); });
    EXPECT_TRUE(world.until([&] { return !client->frames.empty(); }, 5 * kSecond) && client->frames == frames)
        << seed;
  };
  echo();
  size_t sent = 0;
  world.network.trace = [&](std::string_view what, uint32_t, uint32_t, size_t bytes) {
    sent += what == "send" ? bytes : 0;
  };
  world.network.faults = faults;
  echo();
  world.network.trace = nullptr;
  return static_cast<double>(sent) / (2 * kFrameBytes);
}

TEST(Trains, RepeatedAndReorderedPartsCostNoRetransmission) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    const Faults faults{
        .bytes_per_second = 500'000'000, .repeat = 0.2, .reorder = 0.2, .reorder_delay = 6 * kMicrosecond};
    EXPECT_LT(cost_of_echoes(seed, faults), 1.04) << seed;
  }
}

TEST(Trains, LostPartsCostTimeAndNotData) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    // Without a rate, a whole window arrives at once, with more gaps than an acknowledgement can list.
    const Faults faults{.bytes_per_second = 500'000'000,
                        .loss = 0.01 * static_cast<double>(seed),
                        .repeat = 0.05,
                        .reorder = 0.05,
                        .reorder_delay = kMillisecond};
    EXPECT_LT(cost_of_echoes(seed, faults), 2.5) << seed;
  }
}

}  // namespace
}  // namespace aspen::lab::network_test
