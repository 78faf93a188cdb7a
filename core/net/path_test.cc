// Packet sizes and pacing, on a simulated path and on the kernel's loopback device.
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <thread>

#include "core/net/path_mtu.h"
#include "core/net/simulated_network.h"
#include "core/net/test_node.h"

namespace aspen::net {
namespace {

class PathTest : public testing::Test {
 protected:
  void connect(DurationNs delay) {
    network.faults.delay_min = network.faults.delay_max = delay;
    network.tap = [this](const Address&, const Address&, Bytes& packet) {
      largest = std::max(largest, packet.size());
      ++packets_by_ms[env.now() / kMillisecond];
      fits = packet.size() + 48 <= mtu;  // with the headers of IPv6 and UDP
    };
    network.connected = [this](const Address&, const Address&) { return fits; };
    a.open(executor, network.open("10.0.0.1:1"));
    b.open(executor, network.open("10.0.0.2:1"));
    connection = a.connect(b);
    ASSERT_TRUE(run_until(executor, env, [&] { return a.sees(b); }, kSecond));
    client = std::make_unique<EchoClient>(*connection);
    pass(kSecond);
  }
  void pass(DurationNs time) {
    run_until(executor, env, [] { return false; }, time);
  }
  bool echo(size_t bytes, DurationNs limit = kSecond) {
    const std::vector<Bytes> frames{Bytes(bytes, 'x')};
    client->frames.clear();
    return client->stream != nullptr && client->stream->send(frames[0]) &&
           run_until(executor, env, [&] { return client->frames == frames; }, limit);
  }

  size_t mtu = 1500;
  size_t largest = 0;
  bool fits = true;
  std::map<TimeNs, size_t> packets_by_ms;
  VirtualEnv env{1};
  rt::Executor executor{env};
  SimulatedNetwork network{executor, 1};
  TestNode a{1}, b{2};
  Connection* connection = nullptr;
  std::unique_ptr<EchoClient> client;
};

TEST_F(PathTest, SurvivesAnMtuThatShrinksSilentlyAndUsesItAgainLater) {
  connect(100 * kMicrosecond);
  for (const size_t smaller : {1280, 1400, 1450, 1491}) {
    for (const size_t bytes : {1300, 1500, 100'000}) {
      mtu = smaller;
      ASSERT_TRUE(echo(bytes)) << bytes << " bytes at MTU " << mtu;
      mtu = 1500;
      pass(10 * kSecond);
      largest = 0;
      ASSERT_TRUE(echo(20'000));
      EXPECT_GT(largest, 1400u);
    }
  }
}

TEST_F(PathTest, SurvivesAnMtuThatShrinksDuringATransferOnALongPath) {
  connect(40 * kMillisecond);
  rt::Timer shrink(executor, [&] { mtu = 1280; });
  shrink.arm(env.now() + 200 * kMillisecond);
  EXPECT_TRUE(echo(300'000, 30 * kSecond));
  EXPECT_GT(network.lost, 0u);
}

TEST_F(PathTest, RetriesLargePacketsLessAndLessOften) {
  connect(100 * kMicrosecond);
  mtu = 1280;
  int stalls = 0;
  for (int second = 0; second < 200; ++second) {
    network.lost = 0;
    ASSERT_TRUE(echo(5000));
    stalls += network.lost > 0 ? 1 : 0;
    pass(kSecond);
  }
  EXPECT_LE(stalls, 16);
}

TEST_F(PathTest, DatagramsFitTheSmallestMtu) {
  connect(100 * kMicrosecond);
  mtu = 1280;
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(connection->send_datagram(kSink, Bytes(650, 'd')));
  pass(kSecond);
  EXPECT_EQ(b.sunk.size(), 6u);
}

TEST_F(PathTest, SpreadsALargeWindowOverTheRoundTrip) {
  connect(40 * kMillisecond);
  ASSERT_TRUE(echo(1'000'000, 10 * kSecond));
  pass(200 * kMillisecond);
  packets_by_ms.clear();
  network.sent = 0;
  ASSERT_TRUE(client->stream->send(Bytes(1'000'000, 'x')));
  pass(39 * kMillisecond);
  EXPECT_GT(network.sent, 100u);
  for (const auto& [ms, packets] : packets_by_ms) EXPECT_LE(packets, 50u);
}

void set_loopback_mtu(int mtu) {
  const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  ifreq request{};
  std::ranges::copy("lo", request.ifr_name);
  request.ifr_mtu = mtu;
  EXPECT_EQ(ioctl(fd, SIOCSIFMTU, &request), 0);
  request.ifr_flags = IFF_UP;
  EXPECT_EQ(ioctl(fd, SIOCSIFFLAGS, &request), 0);
  close(fd);
}

void echo_while_the_mtu_shrinks(const char* listen, int first_mtu) {
  set_loopback_mtu(first_mtu);
  rt::Loop loop;
  TestNode a(1);
  TestNode b(2);
  a.options.listen = "";
  b.options.listen = listen;
  a.open(loop);
  b.open(loop);
  Connection* connection = a.connect(b);
  ASSERT_TRUE(run_until(loop, [&] { return a.sees(b); }));
  EchoClient client(*connection);
  for (const int mtu : {first_mtu, 1280}) {
    set_loopback_mtu(mtu);
    client.frames.clear();
    if (mtu == first_mtu) EXPECT_EQ(packet_bytes(*connection, 0) > kPacketBytesMax, mtu > 1500);
    ASSERT_TRUE(client.stream->send(Bytes(100'000, 'x')));
    ASSERT_TRUE(run_until(loop, [&] { return !client.frames.empty(); })) << listen << " at MTU " << mtu;
  }
}

TEST(DeviceMtu, MayBeSmallOrShrink) {
  // Only this thread enters the new network namespace.
  std::thread([] {
    if (unshare(CLONE_NEWNET) != 0) GTEST_SKIP() << "needs the right to create a network namespace";
    for (const int mtu : {65'536, 1500, 1450, 1420, 1280}) {
      echo_while_the_mtu_shrinks("127.0.0.1:0", mtu);
      if (access("/proc/net/if_inet6", F_OK) == 0) echo_while_the_mtu_shrinks("[::1]:0", mtu);
    }
  }).join();
}

}  // namespace
}  // namespace aspen::net
