#include "core/modules/rpc/caller.h"

#include <gmock/gmock.h>

#include <deque>

namespace aspen::rpc {
namespace {

using testing::HasSubstr;

// Providers are named by letters. `sent_` has the provider of each Call frame, so call id N is letter N.
// A request part is "+" and the end of a request ".".
class RpcCaller : public testing::Test, public Caller::Io {
 protected:
  TimeNs now() const override { return now_; }
  void wake_at(TimeNs at) override { wake_ = std::min(wake_, at); }
  Result<> open(const NodeId& node) override {
    pinged_.insert(node);
    return {};
  }
  void changed(OutgoingCall& /*call*/) override {}
  bool try_send(const NodeId& node, const Frame& frame) override {
    if (!full_) sent_ += std::holds_alternative<frame::Part>(frame) ? '+' : static_cast<char>(node.key[0]);
    return !full_;
  }
  void send(const NodeId& node, const Frame& frame) override {
    if (std::holds_alternative<frame::Ping>(frame)) pinged_.insert(node);
    if (std::holds_alternative<frame::Finished>(frame)) sent_ += '.';
  }
  net::Liveness liveness(const NodeId& node) override { return liveness_[node]; }
  bool confirm(const NodeId& node, bool /*after_idling*/) override { return node != id(frozen_); }
  void set_liveness(char name, net::Liveness liveness) {
    liveness_[id(name)] = liveness;
    caller_.liveness_changed(id(name));
  }
  DurationNs round_trip(const NodeId& node) override { return round_trips_[node]; }
  const crypto::Membership& membership(const NodeId& /*node*/) override { return connection_; }

  static NodeId id(char name) {
    NodeId node;
    node.key[0] = static_cast<uint8_t>(name);
    return node;
  }
  void provide(std::string_view names, mesh::State state = mesh::State::alive, const Bytes& scope = "") {
    for (const char name : names) {
      const mesh::Peer peer{
          {.node = id(name), .tags = {name % 2 == 1 ? "odd" : "even"}}, {crypto::kRoleClient, scope}, state};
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
  OutgoingCall& start(int count = 1, Shape shape = Shape::unary) {
    for (; count > 0; --count) {
      calls_.emplace_back().target = {"math", "add"};
      calls_.back().shape = shape;
      calls_.back().options = &options_;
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
  std::map<NodeId, DurationNs> round_trips_;
  std::map<NodeId, net::Liveness> liveness_;
  CallOptions options_;
  std::string sent_;
  Directory directory_{0};
  Caller caller_{*this, directory_};
  std::deque<OutgoingCall> calls_;
};

TEST_F(RpcCaller, UnreadStreamsShareOneLimitThatSparesThoseBeingRead) {
  provide("a");
  caller_.unread_bytes_max = 3 * kPartOverheadBytes;
  OutgoingCall& unread = start(1, Shape::stream);
  OutgoingCall& read = start(1, Shape::stream);
  for (const uint64_t call : {1, 2}) ASSERT_TRUE(caller_.receive(id('a'), frame::Accepted{call}));
  for (const uint64_t call : {1, 1, 1, 2, 1}) ASSERT_TRUE(caller_.receive(id('a'), frame::Part{call, {}}));
  EXPECT_EQ(expire(unread).code, Code::OVERLOADED);
  EXPECT_EQ(caller_.take_parts(unread).size(), 3U);
  ASSERT_TRUE(caller_.receive(id('a'), frame::Part{2, {}}));
  EXPECT_EQ(caller_.take_parts(read).size(), 2U);
  EXPECT_FALSE(read.outcome);
}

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

TEST_F(RpcCaller, AProviderThatKeepsTimingOutIsOnlyProbedUntilItReplies) {
  provide("ab");
  // Returns the providers of so many calls, of which those to `blocked` time out.
  const auto run = [this](int count, char blocked) {
    for (int i = 0; i < count; ++i) {
      OutgoingCall& call = start();
      if (sent_.back() == blocked) expire(call);
      EXPECT_TRUE(caller_.receive(id(sent_.back()), frame::Reply{.id = sent_.size()}));
    }
    return std::ranges::count(sent_.substr(sent_.size() - count), 'a');
  };
  EXPECT_EQ(run(20, 'a'), 3);
  pass(kOutlierPause);
  EXPECT_EQ(run(20, 'a'), 1);
  pass(kOutlierPause);
  options_.routing = Routing::least_loaded;
  EXPECT_EQ(run(20, 'a'), 0);
  options_ = {.provider = id('a')};
  EXPECT_EQ(run(1, 'a'), 1);
  options_ = {};
  pass(kOutlierPauseMax);
  EXPECT_EQ(run(20, 0), 10);
}

TEST_F(RpcCaller, ASlowDialFailsOver) {
  provide("ab");
  frozen_ = 'a';
  start();
  pass(limits::kDialOverdueTime);
  EXPECT_EQ(sent_, "b");
}

TEST_F(RpcCaller, ASilentProviderGetsNoCallsUntilItAnswers) {
  provide("ab");
  start(2);
  frozen_ = 'a';
  start(4);
  set_liveness('a', net::Liveness::silent);
  EXPECT_EQ(sent_, "abbbbb");
  frozen_ = 0;
  set_liveness('a', net::Liveness::answering);
  start(2);
  EXPECT_EQ(sent_, "abbbbbab");
}

TEST_F(RpcCaller, OnlyARepeatableCallWithAnotherProviderLeavesAnUnreachableOne) {
  provide("a");
  start(2).repeatable = true;
  set_liveness('a', net::Liveness::unreachable);
  EXPECT_FALSE(calls_[1].outcome);
  provide("b");
  caller_.retry_parked();
  EXPECT_FALSE(calls_[0].outcome);
  EXPECT_EQ(expire(calls_[1]).code, Code::CONNECTION_LOST);
}

TEST_F(RpcCaller, AbandonedLongPollsMoveNoKey) {
  provide("ab");
  options_.key = "room";
  for (int i = 0; i < 10; ++i) {
    OutgoingCall& call = start();
    pass(100 * kMillisecond);
    caller_.abandon(call, {Code::CANCELLED, ""});
  }
  EXPECT_EQ(sent_, std::string(10, sent_.front()));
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
  start(1, Shape::stream);
  const Bytes data(kBodyBytesMax, 'x');
  const frame::Part part{1, {data}};
  EXPECT_FALSE(caller_.receive(id('a'), part));
  EXPECT_TRUE(caller_.receive(id('a'), frame::Accepted{1}));
  EXPECT_FALSE(caller_.receive(id('a'), frame::Refused{.id = 1}));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(caller_.receive(id('a'), part));
  EXPECT_FALSE(caller_.receive(id('a'), part));
}

TEST_F(RpcCaller, LeastLoadedAvoidsProvidersWithOpenCalls) {
  provide("a");
  start(2);
  provide("b");
  options_.routing = Routing::least_loaded;
  start(2);
  EXPECT_TRUE(caller_.receive(id('b'), frame::Reply{.id = 3}));
  start(3);
  EXPECT_EQ(sent_, "aabbbab");
}

TEST_F(RpcCaller, NearestFallsBackInOrderOfDistance) {
  provide("abc");
  round_trips_ = {{id('a'), 30}, {id('b'), 10}, {id('c'), 20}};
  options_.routing = Routing::nearest;
  start(2);
  caller_.lost(id('b'), {Code::UNAVAILABLE, ""});
  start();
  EXPECT_EQ(sent_, "bbc");
}

TEST_F(RpcCaller, ANewProviderTakesOnlyItsShareOfTheKeys) {
  const auto place_keys = [this] {
    for (int key = 0; key < 200; ++key) {
      options_.key = std::to_string(key);
      start();
    }
    return std::exchange(sent_, "");
  };
  provide("abc");
  const std::string before = place_keys();
  provide("d");
  const std::string after = place_keys();
  for (size_t i = 0; i < 200; ++i) EXPECT_TRUE(after.at(i) == before.at(i) || after.at(i) == 'd');
  for (const char name : {'a', 'b', 'c', 'd'}) EXPECT_GT(std::ranges::count(after, name), 30);
}

TEST_F(RpcCaller, TagsAndANodeRestrictTheChoice) {
  provide("abcd");
  for (const char* tag : {"odd", "even", "odd", "even"}) {
    options_.tags = {tag};
    start();
  }
  options_.provider = id('d');
  start(2);
  options_.provider = id('a');
  EXPECT_THAT(expire(start()).message, HasSubstr("none has the requested id and tags"));
  EXPECT_EQ(sent_, "abcddd");
}

TEST_F(RpcCaller, ACallThatAllProvidersShedFailsAtOnce) {
  provide("ab");
  OutgoingCall& call = start();
  EXPECT_TRUE(caller_.receive(id('a'), frame::Shed{.id = 1}));
  answer_pings();
  EXPECT_FALSE(call.outcome);
  EXPECT_TRUE(caller_.receive(id('b'), frame::Shed{.id = 2}));
  EXPECT_EQ(expire(call).code, Code::OVERLOADED);
  EXPECT_EQ(expire(call).applied, Applied::NO);
}

TEST_F(RpcCaller, RequestPartsWaitForCreditAndForTheSendBuffer) {
  provide("a");
  OutgoingCall& call = start(1, Shape::duplex);
  EXPECT_TRUE(caller_.receive(id('a'), frame::Accepted{1}));
  const Body part{Bytes(kWindowBytes, 'x')};
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(caller_.send_part(call, part));
  caller_.finish_parts(call);
  EXPECT_EQ(caller_.send_part(call, {}).error().code, Code::INVALID_ARGUMENT);
  full_ = true;
  EXPECT_TRUE(caller_.receive(id('a'), frame::Credit{1, part_cost(part.data)}));
  EXPECT_FALSE(caller_.receive(id('a'), frame::Credit{1, 1}));
  EXPECT_EQ(sent_, "a+");
  full_ = false;
  caller_.writable(id('a'));
  EXPECT_EQ(sent_, "a++.");
}

TEST_F(RpcCaller, APartThatCannotBeQueuedEndsTheCall) {
  provide("a");
  OutgoingCall& call = start(1, Shape::client_stream);
  EXPECT_TRUE(caller_.receive(id('a'), frame::Accepted{1}));
  full_ = true;
  for (int i = 0; i < 4; ++i)
    EXPECT_EQ(caller_.send_part(call, {Bytes(kBodyBytesMax, 'x')}).has_value(), i < 3);
  caller_.finish_parts(call);
  full_ = false;
  caller_.writable(id('a'));
  EXPECT_EQ(sent_, "a");
  EXPECT_EQ(expire(call).code, Code::OVERLOADED);
}

TEST_F(RpcCaller, ATimeoutNamesWhatWasAwaited) {
  provide("a");
  const std::string provider = "provider " + id('a').short_string();
  const auto after = [&](std::initializer_list<Frame> frames) {
    OutgoingCall& call = start();
    for (const Frame& frame : frames) EXPECT_TRUE(caller_.receive(id('a'), frame));
    return expire(call).message;
  };
  EXPECT_THAT(after({}), HasSubstr(provider + " did not complete it"));
  EXPECT_THAT(after({frame::Queued{2, 8}}), HasSubstr("queued at " + provider + " behind 8 busy handlers"));
  EXPECT_THAT(after({frame::Queued{3, 0}}), HasSubstr("was not taking requests"));
  EXPECT_THAT(after({frame::Queued{4, 8}, frame::Started{4}}), HasSubstr("did not complete it"));
  EXPECT_THAT(after({frame::Queued{5, 1}, frame::Failed{5, {Code::DEADLINE_EXCEEDED, Applied::NO, ""}}}),
              HasSubstr("timed out: it was queued at " + provider + " behind 1 busy handler;"));
  OutgoingCall& unanswered = start();
  set_liveness('a', net::Liveness::silent);
  EXPECT_THAT(expire(unanswered).message, HasSubstr(provider + " stopped responding"));
}

}  // namespace
}  // namespace aspen::rpc
