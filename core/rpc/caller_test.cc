#include "core/rpc/caller.h"

#include <gmock/gmock.h>

#include <deque>

namespace aspen::rpc {
namespace {

using testing::HasSubstr;

// Providers are named by letters. `sent_` has the provider of each Call frame, so call id N is letter N.
class RpcCaller : public testing::Test, public Caller::Io {
 protected:
  TimeNs now() const override { return now_; }
  void wake_at(TimeNs at) override { wake_ = std::min(wake_, at); }
  Result<> open(const NodeId& node) override {
    pinged_.insert(node);
    return {};
  }
  void changed(OutgoingCall& /*call*/) override {}
  bool try_send(const NodeId& node, const Frame& /*frame*/) override {
    if (!full_) sent_ += static_cast<char>(node.key[0]);
    return !full_;
  }
  void send(const NodeId& node, const Frame& frame) override {
    if (std::holds_alternative<frame::Ping>(frame)) pinged_.insert(node);
  }
  DurationNs round_trip(const NodeId& /*node*/) override { return 0; }
  const crypto::Membership& membership(const NodeId& /*node*/) override { return connection_; }

  static NodeId id(char name) {
    NodeId node;
    node.key[0] = static_cast<uint8_t>(name);
    return node;
  }
  void provide(std::string_view names, mesh::State state = mesh::State::alive, const Bytes& scope = "") {
    for (const char name : names) {
      const mesh::Peer peer{{.node = id(name)}, {crypto::kRoleClient, scope}, state};
      directory_.apply({peer, {}, {*make_offer("math", {"add"})}});
    }
  }
  void answer_pings() {
    for (const NodeId& node : std::set(pinged_)) {
      if (node == id(frozen_)) continue;
      pinged_.erase(node);
      EXPECT_TRUE(caller_.receive(node, frame::Pong{}));
    }
  }
  OutgoingCall& start(int count = 1, bool streaming = false) {
    for (; count > 0; --count) {
      calls_.emplace_back().target = {"math", "add"};
      calls_.back().streaming = streaming;
      caller_.start(calls_.back());
      answer_pings();
    }
    return calls_.back();
  }
  void pass(DurationNs duration) {
    const TimeNs until = now_ + duration;
    while (wake_ <= until) {
      now_ = std::exchange(wake_, kNever);
      caller_.tick();
      answer_pings();
    }
    now_ = until;
  }
  Error expire(OutgoingCall& call) {
    caller_.abandon(call, {Code::DEADLINE_EXCEEDED, ""});
    return call.outcome.value_or(Body{}).error();
  }

  TimeNs now_ = 0;
  TimeNs wake_ = kNever;
  char frozen_ = 0;
  bool full_ = false;
  crypto::Membership connection_{.roles = crypto::kRoleClient};
  std::set<NodeId> pinged_;
  std::string sent_;
  Directory directory_{0};
  Caller caller_{*this, directory_};
  std::deque<OutgoingCall> calls_;
};

TEST_F(RpcCaller, ANewProviderJoinsTheRotationAtOnce) {
  provide("ab");
  start(4);
  provide("c");
  start(6);
  EXPECT_EQ(sent_, "ababbcabca");
}

TEST_F(RpcCaller, ASuspectIsTheLastResort) {
  provide("a", mesh::State::suspect);
  start();
  provide("b");
  start(3);
  EXPECT_EQ(sent_, "abbb");
}

TEST_F(RpcCaller, ASlowDialFailsOver) {
  provide("ab");
  frozen_ = 'a';
  start();
  pass(kDialTime);
  EXPECT_EQ(sent_, "b");
}

TEST_F(RpcCaller, ASilentProviderGetsNoCallsUntilItAnswers) {
  provide("ab");
  start(2);
  frozen_ = 'a';
  pass(kQuietTime);
  start(4);
  pass(kPingTime);
  EXPECT_EQ(sent_, "abbbbb");
  frozen_ = 0;
  answer_pings();
  start(2);
  EXPECT_EQ(sent_, "abbbbbab");
}

TEST_F(RpcCaller, AProviderThatDiedWhileIdleCostsNoCall) {
  provide("ab");
  start(2);
  pass(kSecond);
  frozen_ = 'a';
  start();
  pass(kPingTime);
  EXPECT_EQ(sent_, "abb");
}

TEST_F(RpcCaller, ASentCallMovesAfterAGoodbyeButNotAfterALoss) {
  provide("abc");
  OutgoingCall& call = start();
  EXPECT_FALSE(caller_.receive(id('a'), frame::Goodbye{}));
  answer_pings();
  caller_.lost(id('b'), {Code::UNAVAILABLE, "timeout"});
  answer_pings();
  EXPECT_EQ(sent_, "ab");
  EXPECT_EQ(expire(call).code, Code::CONNECTION_LOST);
  EXPECT_EQ(expire(call).applied, Applied::MAYBE);
}

TEST_F(RpcCaller, ARefusedCallIsRetriedAfterADelay) {
  provide("a");
  OutgoingCall& call = start();
  EXPECT_TRUE(caller_.receive(id('a'), frame::Refused{1, {Code::OVERLOADED, "full"}}));
  EXPECT_EQ(sent_, "a");
  pass(2 * kRetryDelayMin);
  EXPECT_EQ(sent_, "aa");
  EXPECT_TRUE(caller_.receive(id('a'), frame::Refused{2, {Code::OVERLOADED, "full"}}));
  EXPECT_EQ(expire(call).applied, Applied::NO);
  EXPECT_THAT(expire(call).message, HasSubstr("OVERLOADED: full"));
}

TEST_F(RpcCaller, CallsEndBehindAFullSendBuffer) {
  provide("a");
  start();
  full_ = true;
  start(2);
  EXPECT_EQ(expire(calls_[0]).applied, Applied::MAYBE);
  EXPECT_EQ(expire(calls_[1]).applied, Applied::NO);
  full_ = false;
  caller_.writable(id('a'));
  EXPECT_EQ(sent_, "aa");
}

TEST_F(RpcCaller, AProviderIsLimitedByItsRecordAndItsConnection) {
  provide("a", mesh::State::alive, "other/");
  EXPECT_FALSE(directory_.has("math"));
  provide("b");
  connection_.scope = "other/";
  EXPECT_THAT(expire(start()).message, HasSubstr("PERMISSION_DENIED"));
  EXPECT_EQ(sent_, "");
}

TEST_F(RpcCaller, RejectsPartsOutOfTurnOrBeyondTheCredit) {
  provide("a");
  start(1, true);
  const Bytes data(kBodyBytesMax, 'x');
  const frame::Part part{1, {data}};
  EXPECT_FALSE(caller_.receive(id('a'), part));
  EXPECT_TRUE(caller_.receive(id('a'), frame::Accepted{1}));
  EXPECT_FALSE(caller_.receive(id('a'), frame::Refused{.id = 1}));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(caller_.receive(id('a'), part));
  EXPECT_FALSE(caller_.receive(id('a'), part));
}

}  // namespace
}  // namespace aspen::rpc
