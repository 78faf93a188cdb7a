// Transfers over a simulated link with a bottleneck, delay and loss, on virtual time.
#include <gtest/gtest.h>

#include <list>

#include "core/net/paths.h"
#include "core/net/shortest_round_trip.h"
#include "core/net/simulated_network.h"
#include "core/net/test_node.h"
#include "core/net/window.h"

namespace aspen::net {
namespace {

class DistanceTest : public testing::Test {
 protected:
  void connect(double bytes_per_second, DurationNs round_trip, double loss) {
    round_trip_ = round_trip;
    b_.options.subprotocols[1].on_stream = [this](Stream& stream) {
      stream.on_frame([this](const Bytes& frame) { received_ += frame.size(); });
    };
    network_.faults = {loss, 0, round_trip / 2, round_trip / 2, bytes_per_second, round_trip};
    a_.open(executor_, network_.open("10.0.0.1:1"));
    b_.open(executor_, network_.open("10.0.0.2:1"));
    connection_ = a_.connect(b_);
    ASSERT_TRUE(run_until(executor_, env_, [&] { return a_.sees(b_) && b_.sees(a_); }, 10 * kSecond));
  }
  void lengthen(DurationNs round_trip) {
    round_trip_ = network_.faults.queue_time = round_trip;
    network_.faults.delay_min = network_.faults.delay_max = round_trip / 2;
  }
  void start_bulk(size_t streams, size_t buffered) {
    while (bulk_.size() < streams) bulk_.push_back(connection_->open_stream(kSink).value());
    buffered_ = buffered;
  }
  void fill() {
    for (Stream* stream : bulk_) {
      while (stream->buffered() < buffered_) EXPECT_TRUE(stream->send(Bytes(32u << 10, 'b')));
    }
  }
  // Keeps the bulk streams full meanwhile.
  bool run(DurationNs time, const std::function<bool()>& done) {
    const auto step = [&] {
      fill();
      return done();
    };
    return run_until(executor_, env_, step, time);
  }
  // The part of the link's rate that arrives as frames, after a start of 15 round trips.
  double utilization(int round_trips) {
    run(15 * round_trip_, [] { return false; });
    received_ = 0;
    run(round_trips * round_trip_, [] { return false; });
    return static_cast<double>(received_) * kSecond /
           (network_.faults.bytes_per_second * static_cast<double>(round_trips * round_trip_));
  }
  // The longest of 20 echoes, in round trips.
  double slowest_echo() {
    EchoClient echo(*connection_);
    DurationNs longest = 0;
    for (size_t count = 1; count <= 20; ++count) {
      const TimeNs began = env_.now();
      EXPECT_TRUE(echo.stream->send(Bytes(100, 'x')));
      EXPECT_TRUE(run(10 * kSecond, [&] { return echo.frames.size() == count; }));
      longest = std::max(longest, env_.now() - began);
    }
    echo.stream->on_close({});
    return static_cast<double>(longest) / static_cast<double>(round_trip_);
  }

  VirtualEnv env_{1};
  rt::Executor executor_{env_};
  SimulatedNetwork network_{executor_, 1};
  TestNode a_{1}, b_{2};
  Connection* connection_ = nullptr;
  std::vector<Stream*> bulk_;
  DurationNs round_trip_ = 0;
  size_t buffered_ = 0;
  size_t received_ = 0;
};

TEST_F(DistanceTest, FillsALongPathDespiteLoss) {
  connect(20e6, 100 * kMillisecond, 0.01);
  start_bulk(1, 16u << 20);
  EXPECT_GT(utilization(15), 0.7);
  EXPECT_LT(slowest_echo(), 5);  // also if a packet is lost
  EXPECT_GT(connection_->window_bytes(), 4'000'000u);
}

TEST_F(DistanceTest, ASmallFramePassesBulkData) {
  connect(1e6, 50 * kMillisecond, 0);
  start_bulk(100, 64u << 10);
  run(30 * round_trip_, [] { return false; });
  EXPECT_LT(slowest_echo(), 2.5);  // the path's queue adds up to one
}

TEST_F(DistanceTest, FillsAPathThatHasGrownLonger) {
  connect(20e6, kMillisecond, 0);
  start_bulk(1, 16u << 20);
  run(100 * kMillisecond, [] { return false; });
  lengthen(80 * kMillisecond);
  run(kSecond, [] { return false; });
  EXPECT_GT(utilization(10), 0.8);  // which needs a window of over 1 MiB
}

TEST_F(DistanceTest, FillsAPathAtEachLengthThatItGrowsTo) {
  connect(1e6, 5 * kMillisecond, 0);
  start_bulk(1, 1u << 20);
  for (const int milliseconds : {5, 60, 160, 260}) {
    lengthen(milliseconds * kMillisecond);
    run(kSecond, [] { return false; });
    EXPECT_GT(utilization(30), 0.8) << milliseconds;
  }
}

TEST_F(DistanceTest, AThreadWithLongTurnsKeepsItsRate) {
  constexpr DurationNs kTurn = 20 * kMillisecond;
  constexpr size_t kTurns = 300;
  connect(50e6, 2 * kMillisecond, 0);
  start_bulk(1, 1u << 20);
  for (size_t turn = 0; turn < 2 * kTurns; ++turn) {
    if (turn == kTurns) received_ = 0;
    fill();
    env_.advance_to(env_.now() + kTurn);
    executor_.turn();
  }
  EXPECT_GT(received_ / kTurns, 8 * kPacketBytesMax);  // BBR's smallest burst has two
}

TEST_F(DistanceTest, AMoveStartsTheEstimatesAfresh) {
  connect(20e6, 20 * kMillisecond, 0);
  start_bulk(1, 16u << 20);
  ASSERT_GT(utilization(5), 0.8);
  const Address other = *Address::parse("10.0.0.3:1");
  size_t moved_bytes = 0;
  network_.tap = [&](const Address& from, const Address& to, const Bytes& packet) {
    if (to != other) return;
    moved_bytes += packet.size();
    network_.inject(from, *Address::parse(b_.address), packet);
  };
  a_.endpoint->paths()->set_route({.peer = b_.id(), .address = other});
  run(round_trip_ - kMillisecond, [] { return false; });
  EXPECT_LT(moved_bytes, 20'000u);  // the initial window
  run(10 * round_trip_, [] { return false; });
  EXPECT_GT(moved_bytes, 1'000'000u);
  network_.tap = {};
}

TEST(ShortestRoundTripTest, ExpiresOnlyIfItStaysOutOfReachAndThenRarely) {
  ShortestRoundTrip shortest;
  TimeNs now = kSecond;
  const auto expiries = [&](DurationNs sample, DurationNs time) {
    int count = 0;
    for (const TimeNs end = now + time; now < end; now += 10 * kMillisecond)
      count += shortest.add(sample, now) ? 1 : 0;
    return count;
  };
  EXPECT_EQ(expiries(10 * kMillisecond, kSecond) + expiries(25 * kMillisecond, 60 * kSecond), 0);
  EXPECT_EQ(expiries(kSecond, 400 * kMillisecond) + expiries(25 * kMillisecond, kSecond), 0);
  EXPECT_EQ(shortest.value(), 10 * kMillisecond);
  EXPECT_EQ(expiries(80 * kMillisecond, kSecond), 1);
  EXPECT_EQ(shortest.value(), 80 * kMillisecond);
  EXPECT_EQ(expiries(kMillisecond, kSecond) + expiries(80 * kMillisecond, 8 * kSecond), 0);
  EXPECT_EQ(expiries(80 * kMillisecond, 2 * kSecond), 1);
  EXPECT_EQ(expiries(200 * kMillisecond, 3 * kSecond), 1);
}

TEST(WindowGrowthTest, StaysWithinTheBudgetAndShrinksWithTheRate) {
  size_t total = 0;
  std::list<WindowGrowth> streams;
  TimeNs now = kSecond;
  size_t granted = 0;
  const auto consume = [&](size_t bytes) {
    now += kSecond / 10;
    for (WindowGrowth& stream : streams) granted += stream.credit(bytes, now, kSecond / 10, true) - bytes;
    EXPECT_LE(total, kWindowGrowthBytesMax);
    EXPECT_EQ(granted, total);
  };
  for (int i = 0; i < 1000; ++i) streams.emplace_back(total);
  for (int i = 0; i < 5; ++i) consume(8u << 20);
  EXPECT_GT(total, kWindowGrowthBytesMax / 2);
  for (int i = 0; i < 1000; ++i) consume(100'000);
  EXPECT_EQ(total, 0u);
}

}  // namespace
}  // namespace aspen::net
