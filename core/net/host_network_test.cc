// The UDP socket on devices and routes of its own, in a network namespace.
#include <gmock/gmock.h>
#include <sched.h>

#include <cstdlib>
#include <cstring>
#include <thread>

#include "core/net/test_node.h"
#include "core/net/udp_socket.h"

namespace aspen::net {
namespace {

using testing::HasSubstr;

// A device whose packets take seconds to leave. Its neighbours need no ARP.
constexpr const char* kSlowDevice = R"(
  ip link add slow type veth peer name other; ip address add 10.1.0.1/16 dev slow
  ip link set slow up arp off; ip link set other up
  tc qdisc add dev slow root tbf rate 8kbit burst 2k limit 100m)";

// Runs `test` on a thread whose network has loopback, and what the shell's `commands` add.
void in_network(const std::string& commands, const std::function<void()>& test) {
  std::thread([&] {
    // NOLINTBEGIN(concurrency-mt-unsafe,cert-env33-c)
    if (unshare(CLONE_NEWNET) != 0 || std::system("ip link set lo up && tc qdisc >/dev/null") != 0)
      GTEST_SKIP() << "needs ip, tc and the right to create a network namespace";
    ASSERT_EQ(std::system(("set -e\n" + commands).c_str()), 0);
    // NOLINTEND(concurrency-mt-unsafe,cert-env33-c)
    test();
  }).join();
}

struct Station {
  Station(rt::Loop& loop, std::string_view listen) : socket(UdpSocket::open(loop, listen).value()) {
    const auto keep = [this](const Address& from, BytesView /*packet*/) { senders.push_back(from); };
    socket->set_callbacks([this, keep] { socket->receive(keep); }, [this] { ++wake_ups; });
  }
  void send(const Address& to, size_t packets = 1) const {
    for (; packets > 0; --packets) {
      std::memset(socket->reserve(), 0, kPacketBytesMax);
      socket->commit(kPacketBytesMax, to);
    }
    socket->flush();
  }
  void send_until_blocked(const Address& to) const {
    for (int left = 10'000; left > 0 && !socket->blocked(to); --left) send(to, 10);
  }

  std::unique_ptr<UdpSocket> socket;
  std::vector<Address> senders;
  size_t wake_ups = 0;
};

Address address(const std::string& text) {
  return Address::parse(text).value();
}

TEST(HostNetwork, SlowPeersDoNotDelayAnother) {
  for (const char* listen : {"0.0.0.0:7000", "10.1.0.1:7000", "[::]:7000"}) {
    in_network(kSlowDevice, [listen] {
      rt::Loop loop;
      const Station sender(loop, listen);
      const Station fast(loop, "10.1.0.1:7001");
      const Address slow = address("10.1.0.2:1");
      sender.send_until_blocked(slow);
      EXPECT_TRUE(sender.socket->blocked(slow));
      for (int port = 2; port < 600; ++port) sender.send(slow.with_port(static_cast<uint16_t>(port)));
      EXPECT_FALSE(sender.socket->blocked(fast.socket->local_address()));
      sender.send(fast.socket->local_address());
      ASSERT_TRUE(run_until(loop, [&] { return !fast.senders.empty(); }));
      EXPECT_EQ(fast.senders[0], address("10.1.0.1:7000"));
      fast.send(fast.senders[0]);
      EXPECT_TRUE(run_until(loop, [&] { return !sender.senders.empty(); }));
      EXPECT_LE(sender.socket->status().descriptors, 257U);
      EXPECT_EQ(sender.socket->status().send_drops, 0U);
      EXPECT_EQ(UdpSocket::open(loop, listen).error().code, Code::IN_USE);
    });
  }
}

TEST(HostNetwork, ABlockedPeerGoesOnAndReturnsItsDescriptor) {
  in_network(kSlowDevice, [] {
    rt::Loop loop;
    const Station sender(loop, "");
    const Address slow = address("10.1.0.2:1");
    sender.send_until_blocked(slow);
    EXPECT_EQ(sender.socket->status().descriptors, 2U);
    ASSERT_EQ(std::system("tc qdisc del dev slow root"), 0);  // NOLINT(concurrency-mt-unsafe,cert-env33-c)
    EXPECT_TRUE(run_until(loop, [&] { return sender.wake_ups > 0; }));
    EXPECT_FALSE(sender.socket->blocked(slow));
    EXPECT_TRUE(run_until(loop, [&] { return sender.socket->status().descriptors == 1; }));
  });
}

TEST(HostNetwork, CountsWhatAFullReceiveBufferDrops) {
  rt::Loop loop;
  const Station sender(loop, "127.0.0.1:0");
  const Station receiver(loop, "127.0.0.1:0");
  sender.socket->disable_segmentation();
  const size_t packets = receiver.socket->status().receive_buffer_bytes / kPacketBytesMax * 2;
  sender.send(receiver.socket->local_address(), packets);
  EXPECT_TRUE(run_until(
      loop, [&] { return receiver.senders.size() + receiver.socket->status().receive_drops == packets; }));
  EXPECT_LT(receiver.senders.size(), packets);
}

TEST(HostNetwork, BridgesAndAliasesDoNotCrowdOutANetwork) {
  constexpr const char* kDevices = R"(
    add() { ip address add $2/24 dev $1; ip link set $1 up; }
    pair() { ip link add $1 type veth peer name $1-end; ip link set $1-end up; }
    ip link add unused type veth peer name unused-end; add unused 10.9.0.1
    ip link add boxes type bridge; pair box; ip link set box up master boxes; add boxes 172.17.0.1
    pair many; add many 10.3.0.1; add many 10.3.1.1
    pair second; add second 10.2.0.1
    ip link add uplink type bridge; pair cable; ip link set cable up master uplink; add uplink 10.1.0.1
    ip route add default via 10.1.0.254
    until ip link show boxes | grep -q 'state UP'; do sleep 0.05; done)";
  in_network(kDevices, [] {
    rt::Loop loop;
    std::vector<std::string> found;
    for (const Address& one : UdpSocket::open(loop, "0.0.0.0:7").value()->local_addresses())
      found.push_back(one.to_string());
    EXPECT_THAT(found, testing::ElementsAre("10.1.0.1:7", "10.3.0.1:7", "10.2.0.1:7", "10.3.1.1:7",
                                            "172.17.0.1:7", "10.9.0.1:7", "127.0.0.1:7"));
  });
}

TEST(HostNetwork, AFailedDialNamesTheErrorOfItsSends) {
  constexpr const char* kRoutes = R"(
    ip link add narrow type veth peer name other; ip address add 10.1.0.1/24 dev narrow
    ip link set narrow up mtu 1200 arp off; ip link set other up
    ip route add prohibit 10.2.0.0/24)";
  in_network(kRoutes, [] {
    rt::Loop loop;
    TestNode dialer(1);
    dialer.options.listen = "";
    dialer.options.unreachable_after = 100 * kMillisecond;
    dialer.open(loop);
    for (const auto& [to, cause] :
         {std::pair("10.3.0.1:1", "sending to 10.3.0.1:1 fails: Network is unreachable"),
          std::pair("10.2.0.1:1", "Permission denied"), std::pair("10.1.0.2:1", "too large")}) {
      dialer.disconnected.clear();
      ASSERT_TRUE(dialer.endpoint->connect(key_of(2).id(), to));
      ASSERT_TRUE(run_until(loop, [&] { return !dialer.disconnected.empty(); }));
      EXPECT_THAT(dialer.disconnected[0].second.message, HasSubstr(cause));
    }
  });
}

}  // namespace
}  // namespace aspen::net
