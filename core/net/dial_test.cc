// Peers with several addresses, wildcard sockets, and name resolution that fails.
#include <atomic>
#include <future>

#include "core/net/endpoint_impl.h"
#include "core/net/test_node.h"
#include "core/net/udp_socket.h"

namespace aspen::net {
namespace {

class DialTest : public testing::Test {
 protected:
  // Opens `a` with a resolver of the test's.
  void open_dialer(Resolver::LookUp look_up) {
    a.options.key = &a.key;
    dialer = std::make_shared<EndpointImpl>(loop.executor(), &loop, a.options, *TlsCredentials::create(a.key),
                                            *UdpSocket::open(loop, "127.0.0.1:0"));
    dialer->look_up = std::move(look_up);
    dialer->start();
  }
  std::string b_at(const std::string& host) const { return host + b.address.substr(b.address.rfind(':')); }
  bool connects(size_t times = 1) {
    return run_until(loop, [&] { return a.connected.size() == times && b.connected.size() == times; });
  }

  rt::Loop loop;
  std::unique_ptr<UdpSocket> silent = *UdpSocket::open(loop, "127.0.0.1:0");
  TestNode a{1}, b{2}, stranger{3};
  std::shared_ptr<EndpointImpl> dialer;
};

TEST_F(DialTest, AWildcardSocketAnswersFromTheAddressThatWasDialed) {
  b.options.listen = "0.0.0.0:0";
  b.options.handshakes_max = 1;  // forces a Retry, which is sent without a connection
  a.open(loop);
  b.open(loop);
  ASSERT_TRUE(a.endpoint->connect(b.id(), b_at("127.0.0.9")));
  ASSERT_TRUE(connects());
  b.endpoint.reset();
  ASSERT_TRUE(run_until(loop, [&] { return !a.disconnected.empty(); }));
  EXPECT_EQ(a.disconnected[0].second.code, Code::SHUTDOWN);
}

TEST_F(DialTest, TheIpv6WildcardAcceptsAndDialsIpv4) {
  if (!UdpSocket::open(loop, "[::]:0")) GTEST_SKIP() << "needs IPv6";
  b.options.listen = "[::]:0";
  for (TestNode* node : {&a, &b, &stranger}) node->open(loop);
  ASSERT_TRUE(a.endpoint->connect(b.id(), b_at("127.0.0.9")));
  ASSERT_TRUE(connects());
  b.connect(stranger);
  EXPECT_TRUE(run_until(loop, [&] { return b.sees(stranger); }));
}

TEST_F(DialTest, RacedAddressesGiveOneConnection) {
  b.options.listen = "0.0.0.0:0";
  for (TestNode* node : {&a, &b, &stranger}) node->open(loop);
  for (const std::string& address :
       {silent->local_address().to_string(), stranger.address, b_at("127.0.0.2"), b_at("127.0.0.3")}) {
    ASSERT_TRUE(a.endpoint->connect(b.id(), address));
  }
  ASSERT_TRUE(connects());
  auto disturbed = [&] { return !a.disconnected.empty() || !b.disconnected.empty() || !b.refused.empty(); };
  EXPECT_FALSE(run_until(loop, disturbed, 50 * kMillisecond));
}

TEST_F(DialTest, AllAddressesOfANameAreDialed) {
  b.open(loop);
  std::vector<Address> all{*Address::parse(b_at("[::1]")), silent->local_address(),
                           *Address::parse(b.address)};
  open_dialer([all](std::string_view) { return all; });
  ASSERT_TRUE(dialer->connect(b.id(), "b.test:1"));
  EXPECT_TRUE(connects());
}

TEST_F(DialTest, ANameMayFailBeforeAndAfterItResolves) {
  b.open(loop);
  auto lookups = std::make_shared<std::atomic<int>>(0);
  open_dialer([lookups, address = b.address](std::string_view) -> Resolver::Addresses {
    if (++*lookups != 2) return fail(Code::INVALID_ARGUMENT, "no such host");
    return Address::resolve_all(address);
  });
  ASSERT_TRUE(dialer->connect(b.id(), "b.test:1"));
  ASSERT_TRUE(run_until(loop, [&] { return !a.disconnected.empty(); }));
  EXPECT_EQ(a.disconnected[0].second.code, Code::UNAVAILABLE);
  for (const size_t times : {1, 2}) {
    ASSERT_TRUE(dialer->connect(b.id(), "b.test:1"));
    ASSERT_TRUE(connects(times));
    dialer->find(b.id())->close(Code::CANCELLED, "");
  }
}

TEST_F(DialTest, ALookupThatHangsDelaysNeitherOthersNorClosing) {
  b.open(loop);
  std::promise<void> release;
  open_dialer(
      [released = release.get_future().share(), address = *Address::parse(b.address)](std::string_view name) {
        if (name == "slow.test:1") released.wait();
        return std::vector{address};
      });
  ASSERT_TRUE(dialer->connect(stranger.id(), "slow.test:1"));
  ASSERT_TRUE(dialer->connect(b.id(), "b.test:1"));
  EXPECT_TRUE(connects());
  dialer->stop();
  dialer.reset();
  release.set_value();
}

}  // namespace
}  // namespace aspen::net
