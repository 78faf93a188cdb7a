#include "core/net/tunnel/tunnel_socket.h"

#include <gmock/gmock.h>

#include "core/net/test_node.h"
#include "core/net/udp_socket.h"

namespace aspen::net {
namespace {

struct RecordingSocket {
  explicit RecordingSocket(rt::Loop& loop, Resolver::LookUp look_up = Address::resolve_all)
      : socket(loop, *UdpSocket::open(loop, "127.0.0.1:0"), {}, std::move(look_up)) {
    const auto keep = [this](const Address& from, BytesView packet) { packets.emplace_back(from, packet); };
    socket.set_callbacks([this, keep] { socket.receive(keep); }, [] {});
    socket.set_listener({[this](const Address&, const NodeId&) { ++opened; },
                         [this](const Address&, const Error& why) { ends.push_back(why.message); }});
  }
  void send(const Address& to, BytesView packet) {
    std::ranges::copy(packet, socket.reserve());
    socket.commit(packet.size(), to);
    socket.flush();
  }

  TunnelSocket socket;
  size_t opened = 0;
  std::vector<std::string> ends;
  std::vector<std::pair<Address, Bytes>> packets;
};

struct TunnelSockets : testing::Test {
  Address open() {
    const size_t before = client.opened;
    const Address tunnel = *client.socket.open(fmt::format("ws://localhost:{}", bound.port()));
    EXPECT_TRUE(run_until(loop, [&] { return client.opened > before; }));
    return tunnel;
  }
  bool carries(const Address& tunnel) {
    return run_until(
        loop,
        [&] {
          client.send(tunnel, "last");
          return !server.packets.empty() && server.packets.back().second == "last";
        },
        60 * kSecond);
  }

  rt::Loop loop;
  RecordingSocket server{loop};
  RecordingSocket client{loop};
  Address bound = *server.socket.listen("127.0.0.1:0", {});
};

TEST_F(TunnelSockets, DropWholePacketsWhenTheReaderIsBehind) {
  const Address tunnel = open();
  ASSERT_TRUE(carries(tunnel));
  // On a slow machine this takes longer than an unused tunnel lasts.
  client.socket.note_use(tunnel, loop.executor().now() + (600 * kSecond));
  server.socket.note_use(server.packets[0].first, loop.executor().now() + (600 * kSecond));
  server.packets.clear();
  const Bytes packet(1400, 'x');
  for (int i = 0; i < 20'000; ++i) client.send(tunnel, packet);
  ASSERT_TRUE(run_until(loop, [&] { return server.packets.size() > 100; }));
  ASSERT_TRUE(carries(tunnel));
  EXPECT_LT(server.packets.size(), 10'000);
  for (const auto& [from, bytes] : server.packets) ASSERT_TRUE(bytes == packet || bytes == "last");
}

TEST_F(TunnelSockets, IdleStrangersAreBoundedAndKeepNobodyOut) {
  const Address used = open();
  ASSERT_TRUE(carries(used));
  server.socket.note_use(server.packets[0].first, loop.executor().now() + (60 * kSecond));
  std::vector<std::unique_ptr<TcpStream>> idle(kStrangerTunnelsMax + 50);
  for (auto& one : idle) one = *TcpStream::dial(bound);
  open();
  EXPECT_LE(server.socket.size(), kStrangerTunnelsMax + 1);
  EXPECT_TRUE(client.ends.empty());
}

TEST_F(TunnelSockets, GarbageClosesOnlyItsOwnConnection) {
  const Address tunnel = open();
  const auto other = *TcpStream::dial(bound);
  ASSERT_TRUE(run_until(loop, [&] { return other->write("\x01garbage").value_or(0) > 0; }));
  ASSERT_TRUE(run_until(loop, [&] { return server.ends.size() == 1; }));
  EXPECT_TRUE(carries(tunnel));
}

TEST_F(TunnelSockets, CloseWhenUnusedAndTellBothEnds) {
  client.socket.note_use(open(), loop.executor().now() - kTunnelUnusedTime);
  ASSERT_TRUE(run_until(loop, [&] { return !server.ends.empty(); }));
  EXPECT_THAT(client.ends, testing::ElementsAre("no connection uses it"));
  EXPECT_EQ(server.socket.size() + client.socket.size(), 0);
}

TEST_F(TunnelSockets, TryTheNextAddressAfterOneThatAcceptsAndHangsUp) {
  std::unique_ptr<TcpListener> broken;
  broken = *TcpListener::open(loop, "127.0.0.1:0", [&] { broken->accept(); });
  const std::vector<Address> addresses{broken->address(), bound};
  RecordingSocket dialer(loop, [addresses](std::string_view) -> Resolver::Addresses { return addresses; });
  for (size_t tries = 1; tries <= 3; ++tries) {
    ASSERT_TRUE(dialer.socket.open("ws://gateway.test:80"));
    ASSERT_TRUE(run_until(loop, [&] { return dialer.opened + dialer.ends.size() >= tries; }));
  }
  EXPECT_EQ(dialer.opened, 2);
}

TEST_F(TunnelSockets, NameAPortThatIsInUse) {
  EXPECT_EQ(client.socket.listen(bound.to_string(), {}).error().code, Code::IN_USE);
}

}  // namespace
}  // namespace aspen::net
