// A connection through silence, over QUIC. All times are virtual, except on real sockets.
#include "core/net/liveness.h"

#include <gtest/gtest.h>

#include "core/net/simulated_network.h"
#include "core/net/test_node.h"
#include "core/net/udp_socket.h"

namespace aspen::net {
namespace {

class Silence : public testing::Test {
 protected:
  void SetUp() override {
    network_.faults.delay_min = network_.faults.delay_max = kMillisecond;
    network_.connected = [this](const Address& from, const Address&) {
      return !muted_.contains(from.to_string());
    };
    a_.options.on_unreachable = [this](Connection&, const Error& why) { losses_.push_back(why.code); };
    a_.options.on_reachable = [this](Connection&) { ++returns_; };
    open(a_, "10.0.0.1:1");
    open(b_, "10.0.0.2:1");
    connection_ = a_.connect(b_);
    pass(kSecond);
    ASSERT_TRUE(a_.sees(b_));
  }
  void open(TestNode& node, const std::string& address) {
    node.options.idle_timeout = limits::kSilenceTimeout;
    node.options.unreachable_after = limits::kUnreachableAfter;
    node.options.keep_alive = limits::kPingPeriod;
    node.open(executor_, network_.open(address));
  }
  void pass(DurationNs time) {
    bool over = false;
    rt::Timer timer(executor_, [&] { over = true; });
    timer.arm(env_.now() + time);
    run_until(executor_, env_, [&] { return over; }, 2 * time);
  }
  Stream& open_patient_stream() {
    Stream& stream = *connection_->open_stream(kSink).value();
    stream.make_patient([] { return true; });
    pass(10 * kMillisecond);
    b_.sink->make_patient([] { return true; });
    return stream;
  }
  void lose_b() {
    muted_ = {b_.address};
    b_.endpoint.reset();
    connection_->probe();
    pass(3 * kSecond);
    muted_.clear();
    ASSERT_EQ(connection_->liveness(), Liveness::unreachable);
  }

  VirtualEnv env_{1};
  rt::Executor executor_{env_};
  SimulatedNetwork network_{executor_, 1};
  std::set<std::string> muted_;
  std::vector<Code> losses_;
  int returns_ = 0;
  TestNode a_{1};
  TestNode b_{2};
  Connection* connection_ = nullptr;
};

TEST_F(Silence, EndsOrdinaryStreamsEarlyAndTheConnectionLate) {
  bool patient_ended = false;
  bool ordinary_ended = false;
  open_patient_stream().on_close([&](const Error&) { patient_ended = true; });
  connection_->open_stream(kEcho).value()->on_close([&](const Error&) { ordinary_ended = true; });
  muted_ = {a_.address};  // it still hears the other one
  pass(150 * kMillisecond);
  EXPECT_EQ(connection_->liveness(), Liveness::silent);
  EXPECT_TRUE(a_.sees(b_) && !ordinary_ended);
  pass(2 * kSecond);
  EXPECT_TRUE(!a_.sees(b_) && ordinary_ended);
  EXPECT_EQ(losses_, std::vector{Code::CONNECTION_LOST});
  pass(27 * kSecond);
  EXPECT_FALSE(patient_ended);
  pass(2 * kSecond);
  EXPECT_TRUE(patient_ended);
  EXPECT_EQ(a_.disconnected.size(), 1U);
}

TEST_F(Silence, AFullWindowDoesNotDelayTheReturn) {
  Stream& stream = open_patient_stream();
  size_t frames = 0;
  for (const DurationNs outage : {9 * kSecond, 14 * kSecond, 20 * kSecond}) {
    for (const std::set<std::string>& muted :
         {std::set{a_.address}, {b_.address}, {a_.address, b_.address}}) {
      muted_ = muted;
      ASSERT_TRUE(stream.send(Bytes(900'000, 'x')));
      pass(outage);
      muted_.clear();
      pass(2 * kSecond);
      ASSERT_EQ(b_.sunk.size(), ++frames);
      ASSERT_EQ(stream.buffered(), 0U);
      EXPECT_LT(connection_->round_trip(), 50 * kMillisecond);
    }
  }
  EXPECT_EQ(returns_, 9);
}

TEST_F(Silence, LostDatagramsThatFillTheWindowDoNotBlockIt) {
  muted_ = {a_.address};
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(connection_->send_datagram(kEcho, Bytes(1000, 'x')));
  pass(kSecond);
  muted_.clear();
  pass(2 * kSecond);
  EXPECT_EQ(connection_->liveness(), Liveness::answering);
}

TEST_F(Silence, OwnPauseIsNotCounted) {
  connection_->probe();
  env_.advance_to(env_.now() + (60 * kSecond));
  pass(kSecond);
  EXPECT_TRUE(losses_.empty() && a_.disconnected.empty());
}

TEST_F(Silence, AnUnusedConnectionIsRarelyPinged) {
  const uint64_t before = network_.sent;
  pass(100 * kSecond);
  EXPECT_LE(network_.sent - before, 30U);
  EXPECT_TRUE(connection_->confirm(false));
  EXPECT_FALSE(connection_->confirm(true));
  pass(10 * kMillisecond);
  EXPECT_TRUE(connection_->confirm(true));
}

TEST_F(Silence, ADialFindsThePeerRestartedElsewhere) {
  lose_b();
  open(b_, "10.0.0.3:1");
  a_.connect(b_);
  pass(100 * kMillisecond);
  ASSERT_EQ(a_.disconnected.size(), 1U);
  a_.connect(b_);
  pass(100 * kMillisecond);
  EXPECT_TRUE(a_.sees(b_));
}

TEST_F(Silence, ADialFindsAnotherNodeAtTheAddress) {
  lose_b();
  TestNode other(3);
  open(other, b_.address);
  pass(kSecond);
  a_.connect(b_);
  pass(2 * kSecond);
  EXPECT_EQ(losses_.back(), Code::WRONG_PEER);
  EXPECT_EQ(a_.disconnected.size(), 1U);
}

TEST(ClosedPort, IsReportedAndCostsNoOtherPacket) {
  for (const char* listen : {"127.0.0.1:0", ""}) {
    rt::Loop loop;
    const auto sender = UdpSocket::open(loop, listen).value();
    const auto receiver = UdpSocket::open(loop, "127.0.0.1:0").value();
    const Address closed = UdpSocket::open(loop, "127.0.0.1:0").value()->local_address();
    std::vector<std::pair<Address, Bytes>> refused;
    int received = 0;
    sender->set_callbacks([] {}, [] {});
    sender->on_refusal([&](const Address& to, BytesView packet) { refused.emplace_back(to, packet); });
    receiver->set_callbacks([&] { receiver->receive([&](const Address&, BytesView) { ++received; }); },
                            [] {});
    for (int i = 0; i < 10; ++i) {
      *sender->reserve() = 'x';
      sender->commit(1, i % 2 == 0 ? closed : receiver->local_address());
      sender->flush();
    }
    ASSERT_TRUE(run_until(loop, [&] { return received == 5 && !refused.empty(); }));
    EXPECT_EQ(refused.front(), std::pair(closed, Bytes("x")));
  }
}

}  // namespace
}  // namespace aspen::net
