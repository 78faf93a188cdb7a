#include "core/modules/rpc/provider.h"

#include <gmock/gmock.h>

namespace aspen::rpc {
namespace {

using testing::ElementsAre;

class RpcProvider : public testing::Test, public Provider::Io {
 protected:
  TimeNs now() const override { return now_; }
  void wake_at(TimeNs /*at*/) override {}
  void send(uint64_t /*session*/, const Frame& frame) override {
    if (const auto* failed = std::get_if<frame::Failed>(&frame)) {
      sent_.push_back(fmt::format("{} {} {}", failed->id, failed->error.name(),
                                  failed->error.applied == Applied::NO ? "no" : "maybe"));
    }
    if (const auto* refused = std::get_if<frame::Refused>(&frame))
      sent_.push_back(fmt::format("{} refused", refused->id));
    if (const auto* reply = std::get_if<frame::Reply>(&frame))
      sent_.push_back(fmt::format("{} reply", reply->id));
    if (std::holds_alternative<frame::Shed>(frame)) sent_.push_back(fmt::format("{} shed", call_id(frame)));
    if (const auto* queued = std::get_if<frame::Queued>(&frame))
      sent_.push_back(fmt::format("{} behind {}", queued->id, queued->busy));
    if (std::holds_alternative<frame::Started>(frame))
      sent_.push_back(fmt::format("{} started", call_id(frame)));
    if (std::holds_alternative<frame::Credit>(frame)) sent_.emplace_back("credit");
    if (std::holds_alternative<frame::Goodbye>(frame)) sent_.emplace_back("goodbye");
  }
  size_t backlog(uint64_t /*session*/) override { return backlog_; }
  void requests_ready(uint64_t /*service*/) override {}
  void unblocked(uint64_t /*call*/) override {}

  void queue(frame::Call call = {}) {
    call.id = ++last_id_;
    if (call.service.empty()) call.service = "app/math";
    call.method = "add";
    EXPECT_TRUE(provider_.receive(session_, call));
  }
  uint64_t run(const frame::Call& call = {}) {
    queue(call);
    return provider_.take(service_).at(0).call;
  }
  void pass(DurationNs duration) {
    now_ += duration;
    provider_.tick(now_);
  }

  TimeNs now_ = 1;
  size_t backlog_ = 0;
  uint64_t last_id_ = 0;
  std::vector<std::string> sent_;
  Provider provider_{*this};
  uint64_t service_ = *provider_.add_service("app/math", {"add"});
  uint64_t session_ = *provider_.open_session({}, {crypto::kRoleClient, "app/"});
};

TEST_F(RpcProvider, ADeadlineCancelsARunningCallAndDropsAQueuedOne) {
  const uint64_t running = run({.timeout = kSecond});
  run({.timeout = kNever});
  queue({.timeout = kSecond});
  pass(kSecond);
  provider_.reply(service_, running, {});
  EXPECT_THAT(sent_, ElementsAre("1 DEADLINE_EXCEEDED maybe", "3 DEADLINE_EXCEEDED no"));
  const auto requests = provider_.take(service_);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].kind, RequestKind::cancel);
  EXPECT_EQ(requests[0].call, running);
}

TEST_F(RpcProvider, AStuckServiceIsBoundedAndAffectsNoOther) {
  for (size_t i = 0; i < kServiceCallsMax; ++i) run();
  queue();
  const uint64_t other = *provider_.add_service("app/other", {"add"});
  const Bytes data(kBodyBytesMax, 'x');
  for (int i = 0; i < 17; ++i) queue({.service = "app/other", .body = {data}});
  EXPECT_EQ(provider_.take(other).size(), 16u);
  EXPECT_THAT(sent_, ElementsAre("4097 refused", "4114 refused"));
}

TEST_F(RpcProvider, OneTicketsIdleStreamsLeaveThePlacesOfUnaryCalls) {
  session_ = *provider_.open_session({}, {.roles = crypto::kRoleClient, .scope = "app/", .share = 2});
  for (size_t i = 0; i < kOpenStreamsMax && sent_.empty(); ++i) queue({.shape = Shape::stream});
  for (size_t i = 0; i < kServiceCallsMax / 3; ++i) queue();
  EXPECT_TRUE(sent_.empty());
}

TEST_F(RpcProvider, ACallersUnreadStreamsShareOneBudgetAndGoOnWhenRead) {
  constexpr size_t kStreams = 500;
  session_ = *provider_.open_session({}, {crypto::kRoleClient, "app/"}, kSmallWindowVersion);
  const Bytes part(15 * kPartOverheadBytes, 'x');
  size_t unread = 0;
  uint64_t call = 0;
  for (size_t i = 0; i < kStreams; ++i) {
    for (call = run({.shape = Shape::stream}); *provider_.has_credit(service_, call);
         unread += part_cost(part))
      ASSERT_TRUE(provider_.send(service_, call, {part}));
  }
  EXPECT_LE(unread, kCallerUnreadBytes + (kStreams * kSmallWindowBytes));
  ASSERT_TRUE(provider_.receive(session_, frame::Credit{last_id_, kSmallWindowBytes / 4}));
  EXPECT_TRUE(*provider_.has_credit(service_, call));
}

TEST_F(RpcProvider, ClosingRefusesQueuedCallsAndLetsRunningOnesEnd) {
  const uint64_t first = run();
  run();
  queue();
  provider_.close_service(service_);
  queue();
  provider_.reply(service_, first, {});
  pass(kCloseGraceTime);
  EXPECT_THAT(sent_, ElementsAre("3 refused", "4 refused", "1 reply", "2 CONNECTION_LOST maybe"));
}

TEST_F(RpcProvider, AGracePeriodCanBeReplacedButExtendsNoDeadline) {
  run({.timeout = 2 * kCloseGraceTime});
  run();
  provider_.close_service(service_);
  provider_.set_grace(service_, 4 * kCloseGraceTime);
  pass(kCloseGraceTime);
  EXPECT_TRUE(sent_.empty());
  pass(kCloseGraceTime);
  EXPECT_THAT(sent_, ElementsAre("1 DEADLINE_EXCEEDED maybe"));
  provider_.set_grace(service_, 1);
  pass(1);
  EXPECT_THAT(sent_, ElementsAre("1 DEADLINE_EXCEEDED maybe", "2 CONNECTION_LOST maybe"));
  EXPECT_FALSE(provider_.has_service(service_));
}

TEST_F(RpcProvider, OnlyTheDefaultGracePeriodIsExtended) {
  run();
  provider_.close_service(service_);
  provider_.extend_grace(service_, 2 * kCloseGraceTime);
  provider_.extend_grace(service_, 1);
  pass(kCloseGraceTime);
  EXPECT_TRUE(sent_.empty());
  provider_.set_grace(service_, 1);
  provider_.extend_grace(service_, kCloseGraceTime);
  pass(1);
  EXPECT_THAT(sent_, ElementsAre("1 CONNECTION_LOST maybe"));
}

TEST_F(RpcProvider, ADeclinedCallMovesOnlyIfItsCallerCanSendItAgain) {
  for (const uint32_t version : {kHeadVersion, kMetadataVersion}) {
    session_ = *provider_.open_session({}, {crypto::kRoleClient, "app/"}, version);
    for (const Shape shape : {Shape::unary, Shape::stream, Shape::duplex})
      provider_.decline(service_, run({.shape = shape}), "");
  }
  const uint64_t begun = run({.shape = Shape::stream});
  EXPECT_TRUE(provider_.send(service_, begun, {}));
  provider_.decline(service_, begun, "");
  EXPECT_THAT(sent_, ElementsAre("1 shed", "2 UNAVAILABLE no", "3 UNAVAILABLE no", "4 shed", "5 shed",
                                 "6 UNAVAILABLE no", "7 UNAVAILABLE maybe"));
}

TEST_F(RpcProvider, OnlyCallersOfVersion2HearThatACallIsQueued) {
  provider_.close_service(service_);
  service_ = *provider_.add_service("app/math", {"add"}, {.concurrency_max = 1, .queue_max = 2});
  const uint64_t old_session = session_;
  session_ = *provider_.open_session({}, {.roles = crypto::kRoleClient}, kQueuedVersion);
  queue();
  pass(kQueuedNoticeTime);
  const uint64_t first = provider_.take(service_).at(0).call;
  queue();
  session_ = old_session;
  queue();
  for (int i = 0; i < 3; ++i) pass(kQueuedNoticeTime);
  provider_.reply(service_, first, {});
  EXPECT_EQ(provider_.take(service_).size(), 1u);
  EXPECT_THAT(sent_, ElementsAre("1 behind 0", "1 started", "2 behind 1", "1 reply", "2 started"));
}

TEST_F(RpcProvider, RunningCallsFailBeforeTheGoodbye) {
  run();
  provider_.close_service(service_);
  provider_.shut_down();
  EXPECT_THAT(sent_, ElementsAre("1 CONNECTION_LOST maybe", "goodbye"));
}

TEST_F(RpcProvider, AnInvalidAnswerFailsTheCall) {
  EXPECT_FALSE(provider_.send(service_, run(), {}));
  provider_.finish(service_, run());
  provider_.reply(service_, run(), {"{", Encoding::json});
  provider_.reply(service_, run(), {Bytes(kBodyBytesMax + 1, 'x')});
  backlog_ = kBacklogBytesMax;
  provider_.reply(service_, run(), {"x"});
  EXPECT_THAT(sent_, ElementsAre("1 INVALID_ARGUMENT maybe", "2 INVALID_ARGUMENT maybe",
                                 "3 INVALID_ARGUMENT maybe", "4 LIMIT_EXCEEDED maybe", "5 OVERLOADED maybe"));
}

TEST_F(RpcProvider, PartsUseCredit) {
  const uint64_t call = run({.shape = Shape::stream});
  const Bytes data(kBodyBytesMax, 'x');
  EXPECT_TRUE(provider_.send(service_, call, {data}));
  EXPECT_FALSE(provider_.has_credit(service_, call).value());
  EXPECT_TRUE(provider_.receive(session_, frame::Credit{1, part_cost(data)}));
  EXPECT_TRUE(provider_.has_credit(service_, call).value());
  EXPECT_FALSE(provider_.receive(session_, frame::Credit{1, 1}));
  for (int i = 0; i < 4; ++i) EXPECT_EQ(provider_.send(service_, call, {data}).has_value(), i < 3);
  EXPECT_THAT(sent_, ElementsAre("1 OVERLOADED maybe"));
}

TEST_F(RpcProvider, EnforcesThePrefixAndTheProtocol) {
  EXPECT_TRUE(provider_.add_service("secret", {"add"}));
  queue({.service = "secret"});
  EXPECT_THAT(sent_, ElementsAre("1 PERMISSION_DENIED no"));
  EXPECT_FALSE(provider_.receive(session_, frame::Call{.id = 1}));
  EXPECT_FALSE(provider_.receive(session_, frame::Goodbye{}));
  for (size_t i = 1; i < kSessionsPerPeerMax; ++i) EXPECT_TRUE(provider_.open_session({}, {}));
  EXPECT_FALSE(provider_.open_session({}, {}));
}

TEST_F(RpcProvider, OneTicketCannotFillAService) {
  session_ = *provider_.open_session({}, {.roles = crypto::kRoleClient, .share = 2});
  while (sent_.empty()) queue();
  EXPECT_LT(last_id_, kServiceCallsMax / 2);
  session_ = *provider_.open_session({}, {.roles = crypto::kRoleClient, .share = 4});
  queue();
  EXPECT_EQ(sent_.size(), 1u);
}

TEST_F(RpcProvider, ACancelledHandlerKeepsItsPlaceUntilItAnswers) {
  provider_.close_service(service_);
  service_ = *provider_.add_service("app/math", {"add"}, {.concurrency_max = 1, .queue_max = 1});
  const uint64_t first = run();
  queue();
  EXPECT_TRUE(provider_.take(service_).empty());
  EXPECT_TRUE(provider_.receive(session_, frame::Cancel{1}));
  EXPECT_EQ(provider_.take(service_).size(), 1u);
  queue();
  provider_.reply(service_, first, {});
  EXPECT_EQ(provider_.take(service_).at(0).kind, RequestKind::unary);
  EXPECT_THAT(sent_, ElementsAre("3 shed"));
  module::Counters counters;
  provider_.report(counters);
  EXPECT_EQ(counters["served_total service=app/math"], 2u);
  EXPECT_EQ(counters["failed_total service=app/math"], 1u);
  EXPECT_EQ(counters["active service=app/math"], 1u);
}

TEST_F(RpcProvider, ARepeatRunsOnlyIfTheEarlierCallLeftNoReply) {
  const frame::Call keyed{.idempotency_key = "k"};
  const uint64_t first = run(keyed);
  queue(keyed);
  queue(keyed);
  EXPECT_TRUE(provider_.take(service_).empty());
  provider_.fail(service_, first, {code::REMOTE_ERROR, ""});
  provider_.reply(service_, provider_.take(service_).at(0).call, {});
  queue(keyed);
  EXPECT_TRUE(provider_.take(service_).empty());
  EXPECT_THAT(sent_, ElementsAre("1 REMOTE_ERROR maybe", "2 reply", "3 reply", "4 reply"));
  EXPECT_NE(run({.body = {"another request"}, .idempotency_key = "k"}), 0u);
  pass(kReplyCacheTime);
  EXPECT_NE(run(keyed), 0u);
}

TEST(RpcReplyCache, ARepeatHasTheSameHeadersExceptForTraceContext) {
  const auto print = [](module::Headers headers) {
    return ReplyCache::fingerprint({}, {.headers = std::move(headers), .idempotency_key = "k"});
  };
  const Hash acme = print({{"tenant", "acme"}, {"user", "ada"}});
  EXPECT_EQ(acme, print({{"user", "ada"}, {"traceparent", "1"}, {"tenant", "acme"}, {"tracestate", "2"}}));
  EXPECT_NE(acme, print({{"tenant", "globex"}, {"user", "ada"}}));
  EXPECT_NE(acme, print({{"tenant", "acme"}}));
  EXPECT_NE(print({{"ab", "c"}}), print({{"a", "bc"}}));
}

TEST(RpcReplyCache, OneTicketEvictsOnlyItsOwnReplies) {
  ReplyCache cache;
  cache.insert({0}, 2, {"small"}, 0);
  for (uint8_t i = 1; i <= 10; ++i) cache.insert({i}, 4, {Bytes(kBodyBytesMax, 'x')}, 0);
  EXPECT_NE(cache.find({0}), nullptr);
  EXPECT_EQ(cache.find({1}), nullptr);
  EXPECT_NE(cache.find({10}), nullptr);
  EXPECT_EQ(cache.expire(kReplyCacheTime), kNever);
}

TEST_F(RpcProvider, RequestPartsEarnCreditWhenTheyAreRead) {
  const uint64_t call = run({.shape = Shape::client_stream});
  const Bytes data(kWindowBytes, 'x');
  EXPECT_FALSE(provider_.take_parts(service_, call).value());
  EXPECT_TRUE(provider_.receive(session_, frame::Part{1, {data}}));
  EXPECT_TRUE(provider_.receive(session_, frame::Finished{1}));
  EXPECT_FALSE(provider_.receive(session_, frame::Part{.id = 1}));
  EXPECT_TRUE(sent_.empty());
  EXPECT_TRUE(provider_.take_parts(service_, call).value() == std::vector<Body>{{data}});
  EXPECT_THAT(sent_, ElementsAre("credit"));
  EXPECT_TRUE(provider_.take_parts(service_, call).value() == std::vector<Body>());
  EXPECT_TRUE(provider_.receive(session_, frame::Cancel{1}));
  EXPECT_EQ(provider_.take_parts(service_, call).error().code, Code::CANCELLED);
}

}  // namespace
}  // namespace aspen::rpc
