// A NAT that loses what one source port sends, or the answers to it, on virtual time.
#include <gtest/gtest.h>

#include <cstring>

#include "core/net/simulated_network.h"
#include "core/net/test_node.h"

namespace aspen::net {
namespace {

constexpr uint16_t kOwnPort = 1;
constexpr uint16_t kSparePort = 2;

class TwoPorts final : public DatagramSocket {
 public:
  explicit TwoPorts(SimulatedNetwork& network)
      : own_(network.open("10.0.0.1:1")), spare_(network.open("10.0.0.1:2")) {}

  Address local_address() const override { return own_->local_address(); }
  bool reaches(const Address& /*to*/) const override { return true; }
  void set_callbacks(std::function<void()> readable, std::function<void()> /*writable*/) override {
    for (DatagramSocket* port : {own_.get(), spare_.get()}) {
      const auto read = [this, port, readable] {
        reading_ = port;
        readable();
      };
      port->set_callbacks(read, {});
    }
  }
  uint8_t* reserve() override { return own_->reserve(); }
  void commit(size_t size, const Address& to) override { own_->commit(size, to); }
  void commit_from(size_t size, const Address& to, const Address& source) override {
    if (source.port() == 0) return commit(size, to);
    std::memcpy(spare_->reserve(), own_->reserve(), size);
    spare_->commit(size, to);
  }
  void flush() override {}
  void receive(const Receive& packet) override { reading_->receive(packet); }
  Address arrived_at() const override {
    return reading_ == spare_.get() ? spare_->local_address() : Address();
  }
  uint16_t spare_port() override { return kSparePort; }

 private:
  std::unique_ptr<DatagramSocket> own_;
  std::unique_ptr<DatagramSocket> spare_;
  DatagramSocket* reading_ = nullptr;
};

class SparePortTest : public testing::TestWithParam<bool> {
 protected:
  SparePortTest() {
    client_.options.unreachable_after = 2 * kSecond;
    client_.options.keep_alive = 500 * kMillisecond;
    client_.open(executor_, std::make_unique<TwoPorts>(network_));
    server_.open(executor_, network_.open("10.0.0.2:7"));
    network_.connected = [this](const Address& from, const Address& to) {
      return !lost_.contains((GetParam() ? from : to).port());
    };
  }
  bool until(const std::function<bool()>& done, DurationNs limit = 5 * kSecond) {
    return run_until(executor_, env_, done, limit);
  }
  bool connected() {
    return until([this] { return client_.sees(server_) && server_.sees(client_); });
  }
  bool echoes(EchoClient& echo) {
    const size_t before = echo.frames.size();
    return echo.stream->send(Bytes(50'000, 'x')) && until([&] { return echo.frames.size() > before; });
  }
  uint16_t port_seen() {
    return Address::parse(server_.endpoint->find(client_.id())->remote_address())->port();
  }

  std::set<uint16_t> lost_;  // outlives the nodes, which send as they close
  VirtualEnv env_{1};
  rt::Executor executor_{env_};
  SimulatedNetwork network_{executor_, 1};
  TestNode client_{1}, server_{2};
};

TEST_P(SparePortTest, ADialTakesAnotherPort) {
  lost_ = {kOwnPort};
  Connection* connection = client_.connect(server_);
  ASSERT_TRUE(connected());
  EchoClient echo(*connection);
  EXPECT_TRUE(echoes(echo));
  EXPECT_EQ(port_seen(), kSparePort);
  echo.stream->on_close({});
}

TEST_P(SparePortTest, AConnectionGoesOnFromAnotherPort) {
  Connection* connection = client_.connect(server_);
  ASSERT_TRUE(connected());
  EchoClient echo(*connection);
  echo.stream->make_patient([] { return true; });
  ASSERT_TRUE(echoes(echo));
  lost_ = {kOwnPort};
  connection->probe();
  ASSERT_TRUE(until([this] { return !client_.sees(server_); }));
  client_.connect(server_);
  EXPECT_TRUE(echoes(echo));
  EXPECT_TRUE(echoes(echo));
  EXPECT_EQ(port_seen(), kSparePort);
  echo.stream->on_close({});
}

TEST_P(SparePortTest, AnOutageDoesNotChangeThePort) {
  for (DurationNs outage = 100 * kMillisecond; outage < 6 * kSecond; outage += 130 * kMillisecond) {
    const bool dials = outage < 1600 * kMillisecond;
    if (Connection* connection = client_.endpoint->find(server_.id())) {
      dials ? connection->close(Code::CANCELLED, "") : connection->probe();
    }
    if (dials) client_.connect(server_);
    network_.faults.loss = 1;
    until([&] { return !dials && client_.connect(server_) == nullptr; }, outage);
    network_.faults.loss = 0;
    until([] { return false; }, 2 * kSecond);
    ASSERT_TRUE(connected());
    ASSERT_EQ(port_seen(), kOwnPort) << outage;
  }
}

INSTANTIATE_TEST_SUITE_P(Outgoing, SparePortTest, testing::Bool());

}  // namespace
}  // namespace aspen::net
