#include "core/module/link.h"

#include <gmock/gmock.h>

#include "core/net/limits.h"
#include "core/rt/test_world.h"

namespace aspen::module {
namespace {

using testing::ElementsAre;

// A frame is a call's number in one byte, then text. A call "5" is answered after 5 s.
struct LinkTest : testing::Test, rt::TestWorld {
  using Running = RunningCalls<Bytes>;

  LinkTest() {
    peers.attach(nullptr, "", {{.id = kDaemon, .on_stream = [this](net::Stream& one) { accept(one); }}});
  }
  ~LinkTest() override {
    peers.close();
    region.close([] {});
    EXPECT_TRUE(run());
  }

  void accept(net::Stream& stream) {
    const auto running =
        std::make_shared<Running>(region, stream.connection(), Running::Limits{3, 8, "busy"});
    const auto receive = [running](Link& link, BytesView frame) {
      const auto handler = [text = Bytes(frame.substr(1, 1))](rt::Cx& cx,
                                                              const Caller&) -> rt::Task<Result<Bytes>> {
        ASPEN_CO_CHECK(co_await cx.sleep((text[0] - '0') * kSecond));
        co_return text;
      };
      const auto done = [link = link.shared_from_this(), number = frame[0]](Result<Bytes> reply) {
        (void)link->send(number + (reply ? *reply : reply.error().message));
      };
      return running->start("call", frame[0], frame.size(), handler, done);
    };
    server = &Link::of(executor, stream, 0, receive, [running](const Error&) { running->cancel_all(); });
  }

  uint64_t call(const Bytes& text) {
    const auto encode = [&](uint64_t number) { return static_cast<char>(number) + text; };
    return *calls.send(**calls.open(key.id()), encode, [this](Bytes answer) { answers.push_back(answer); });
  }

  static Result<std::pair<uint64_t, Bytes>> decode(BytesView frame) {
    if (frame.empty()) return fail(Code::PROTOCOL, "empty frame");
    return std::pair<uint64_t, Bytes>(frame[0], frame.substr(1));
  }
  static Bytes lost(const NodeId& /*node*/, const Error& why) { return "lost: " + why.message; }

  crypto::KeyPair key = (crypto::initialize(), crypto::KeyPair::generate());
  Identity identity{key, {}, {}, {}};
  rt::Region region{executor};
  PeerTable peers{executor, identity, nullptr};
  Calls<Bytes> calls{executor, peers, {kDaemon, limits::kStreamSendBufferBytesMax, decode, lost}};
  Link* server = nullptr;
  std::vector<Bytes> answers;
};

TEST_F(LinkTest, AnswersFindTheirCallsInAnyOrderUnlessForgotten) {
  const uint64_t slow = call("3");
  EXPECT_TRUE(calls.forget(call("2")));
  call("1");
  ASSERT_TRUE(run());
  EXPECT_THAT(answers, ElementsAre("1", "3"));
  EXPECT_FALSE(calls.forget(slow));
}

TEST_F(LinkTest, TheServerLimitsCallsAndBytesWhileTheyRun) {
  for (const char* text : {"1", "9.....", "2", "3", "4"}) call(text);
  ASSERT_TRUE(run());
  call("5......");
  ASSERT_TRUE(run());
  EXPECT_THAT(answers, ElementsAre("busy", "busy", "1", "2", "3", "5"));
}

TEST_F(LinkTest, ABadFrameFailsTheCallsAndCancelsTheirHandlers) {
  call("9");
  ASSERT_TRUE(turn_all());
  EXPECT_EQ(region.task_count(), 1U);
  ASSERT_TRUE(server->send(""));
  ASSERT_TRUE(turn_all());
  EXPECT_EQ(region.task_count(), 0U);
  call("1");  // on a new stream
  ASSERT_TRUE(run());
  EXPECT_THAT(answers, ElementsAre("lost: empty frame", "1"));
}

TEST_F(LinkTest, AFullQueueRefusesOnlyFurtherLargeCalls) {
  const Bytes large(limits::kFrameBytesMax - 1, '0');  // the stream takes one and the queue two
  for (int i = 0; i < 3; ++i) call(large);
  EXPECT_EQ(calls.find(key.id())->send(large).error().code, Code::OVERLOADED);
  call("1");
  ASSERT_TRUE(run());
  EXPECT_THAT(answers, ElementsAre("busy", "busy", "busy", "1"));
}

TEST_F(LinkTest, OnlyAQueuedCallCanBeWithdrawn) {
  EXPECT_FALSE(calls.withdraw(call(Bytes(limits::kStreamUnsentBytes, '0'))));
  EXPECT_TRUE(calls.withdraw(call("1")));
  call("2");
  ASSERT_TRUE(run());
  EXPECT_THAT(answers, ElementsAre("busy", "2"));
}

}  // namespace
}  // namespace aspen::module
