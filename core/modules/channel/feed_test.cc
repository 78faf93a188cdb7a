// A Router and an Inbox joined by hand, on a clock that the test moves.
#include <gtest/gtest.h>

#include "core/modules/channel/inbox.h"
#include "core/modules/channel/retained.h"
#include "core/modules/channel/router.h"
#include "core/modules/channel/value.h"

namespace aspen::channel {
namespace {

class FeedTest : public testing::Test {
 protected:
  static constexpr size_t kCost = kMessageOverheadBytes + 2;
  static inline const Terms kTerms{1, 100 * kCost};

  FeedTest() {
    self_.membership.roles = peer_.membership.roles = crypto::kRoleClient;
    offer(">", kTerms);
  }
  void offer(const std::string& pattern, const Terms& terms) {
    const mesh::Offer added{mesh::OfferKind::subscription, pattern, codec::encode(terms)};
    peer_.record.offers.insert(added);
    router_.update({peer_, {}, {added}}, now_);
  }
  void set_state(mesh::State state) {
    peer_.state = state;
    router_.update({peer_, {}, {}}, now_);
  }
  Outbox& outbox() { return *router_.find(peer_.id()); }
  // How many were accepted.
  size_t publish(size_t count, const std::string& channel = "a") {
    for (size_t i = 0; i < count; ++i) {
      Publication one{channel, {"x"}};
      if (!router_.try_publish(one, now_).value()) return i;
    }
    return count;
  }
  // Replaces the subscription.
  void resubscribe(const Terms& terms) {
    set_state(mesh::State::left);
    peer_.state = mesh::State::alive;
    peer_.record.offers.clear();
    offer(">", terms);
    inbox_ = Inbox(terms);
  }
  void receive(const Bytes& frame) {
    const Batch batch = codec::decode<Batch>(frame, "batch").value();
    for (const Delivery& one : batch.messages) {
      const Payload lent{one.channel, one.data, one.sequence};
      inbox_.receive({}, one.targets.at(0), {SharedPayload(), &lent}, now_,
                     effective_overflow({}, inbox_.terms(), false));
    }
  }
  void transmit() {
    while (outbox().has_unsent()) receive(outbox().take_frame());
  }
  bool flushed(uint64_t sequence, TimeNs now) {
    return router_.flushed(sequence, Flush::received, now).value();
  }
  bool expire() {
    router_.expire(now_);
    return router_.expiring();
  }
  void exchange() {
    transmit();
    outbox().acknowledge({{inbox_.receipt({}, now_)}}, now_);
  }
  std::string drain() {
    const std::vector<MessageView> batch = inbox_.read(kReadCountMax, now_);
    uint64_t missed = 0;
    for (const MessageView& message : batch) missed += message.missed;
    return fmt::format("{} read, {} missed", batch.size(), missed);
  }

  TimeNs now_ = kSecond;
  mesh::Peer peer_;
  mesh::Peer self_;
  PolicyTable policies_;
  Router router_{policies_, self_};
  Inbox inbox_{kTerms};
};

TEST_F(FeedTest, AReaderThatSlowsDownLosesNothing) {
  uint64_t sequence = 0;
  for (const DurationNs pace : {kMicrosecond, 80 * kMillisecond, 2 * kSecond}) {
    for (int round = 0; round < 20; ++round) {
      ASSERT_LE(publish(1000), 100u);
      exchange();
      inbox_.begin_read(now_);
      const std::vector<MessageView> batch = inbox_.read(0, now_);
      exchange();
      for (const MessageView& message : batch) {
        ASSERT_EQ(message.sequence, ++sequence);
        now_ += pace;
      }
    }
  }
  EXPECT_GT(sequence, 15 * kReadCountDefaultMax);
}

TEST_F(FeedTest, AReaderThatReportsProgressIsNotFrozen) {
  publish(10);
  exchange();
  inbox_.note_progress(now_ += kFreezeTime - 1);
  EXPECT_EQ(inbox_.receipt({}, now_ + kFreezeTime - 1).state, ReaderState::reading);
  EXPECT_EQ(inbox_.receipt({}, now_ + kFreezeTime).state, ReaderState::frozen);
}

TEST_F(FeedTest, PackedMessagesOfEverySizeArriveIntact) {
  resubscribe({.subscription = 1});
  PayloadArena arena;
  Publication packed{"a"};
  const auto data = [](size_t i) { return Bytes(i * i % 3001, static_cast<char>('a' + i % 26)); };
  for (size_t i = 0; i < 300; ++i) packed.packed.push_back(arena.copy("a", data(i)));
  ASSERT_TRUE(router_.try_publish(packed, now_).value());
  exchange();
  const std::vector<MessageView> batch = inbox_.read(kReadCountMax, now_);
  inbox_ = Inbox(kTerms);  // the views outlive it
  ASSERT_EQ(batch.size(), 300u);
  for (size_t i = 0; i < batch.size(); ++i) {
    EXPECT_EQ(batch[i].sequence, i + 1);
    EXPECT_STREQ(batch[i].channel.data(), "a");
    EXPECT_STREQ(batch[i].data.data(), data(i).c_str());
  }
}

TEST_F(FeedTest, AMemberOfAQueueGroupKeepsNoSharedBlock) {
  resubscribe({.subscription = 1, .group = "g"});
  Publication packed{.channel = "a", .packed = {PayloadArena().copy("a", "x")}};
  const std::weak_ptr<Payload> block = packed.packed[0];
  ASSERT_TRUE(router_.try_publish(packed, now_).value());
  EXPECT_TRUE(block.expired());
  exchange();
  EXPECT_EQ(drain(), "1 read, 0 missed");
}

TEST_F(FeedTest, AFrozenReaderHoldsThePublisherUpOnce) {
  EXPECT_EQ(publish(1000), 100u);
  exchange();
  EXPECT_EQ(publish(1), 0u);
  now_ += kFreezeTime - 1;
  EXPECT_EQ(publish(1), 0u);
  now_ += 1;
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(publish(300), 300u);
    EXPECT_EQ(outbox().bytes(), kTerms.window);
    exchange();
    EXPECT_EQ(inbox_.bytes(), kTerms.window);
  }
  EXPECT_EQ(drain(), "100 read, 900 missed");
  exchange();
  EXPECT_EQ(publish(1000), 100u);
}

TEST_F(FeedTest, ANewStreamNeitherLosesNorRepeats) {
  publish(10);
  transmit();
  publish(10);
  outbox().take_frame();
  outbox().attach(peer_.membership);
  EXPECT_FALSE(flushed(1, now_));
  exchange();
  EXPECT_TRUE(flushed(20, now_));
  EXPECT_EQ(drain(), "20 read, 0 missed");
}

TEST_F(FeedTest, ASilentNodeDelaysFlushAndPublishOnlyOnce) {
  publish(1);
  EXPECT_FALSE(flushed(1, now_ + kFreezeTime - 1));
  now_ += kFreezeTime;
  EXPECT_EQ(publish(999), 999u);
  set_state(mesh::State::suspect);
  EXPECT_TRUE(flushed(1000, now_));
}

TEST_F(FeedTest, AFlushFailsWhileALiveNodeIsOutOfReach) {
  publish(1);
  outbox().set_liveness(net::Liveness::unreachable);
  EXPECT_FALSE(flushed(1, now_ + kFreezeTime));
  now_ += kFreezeTime + kUnreachedTime;
  EXPECT_EQ(router_.flushed(1, Flush::received, now_).error().code, Code::UNAVAILABLE);
  exchange();
  EXPECT_TRUE(flushed(1, now_));
}

TEST_F(FeedTest, AFailedNodeThatReturnsIsToldWhatItMissed) {
  set_state(mesh::State::failed);
  EXPECT_EQ(publish(500), 500u);
  now_ += kFailedWindowTime;
  EXPECT_TRUE(expire());
  set_state(mesh::State::alive);
  exchange();
  EXPECT_EQ(drain(), "1 read, 499 missed");

  set_state(mesh::State::failed);
  publish(3);
  now_ += kFailedKeepTime;
  expire();
  EXPECT_FALSE(expire());
  publish(4);
  set_state(mesh::State::alive);
  publish(1);
  exchange();
  EXPECT_EQ(drain(), "1 read, 7 missed");
}

TEST_F(FeedTest, ARestartOrDepartureFreesTheQueue) {
  publish(5);
  ++peer_.record.session;
  set_state(mesh::State::alive);
  EXPECT_EQ(outbox().bytes(), 0u);
  set_state(mesh::State::left);
  EXPECT_TRUE(router_.outboxes().empty());
  EXPECT_EQ(publish(1000), 1000u);
}

TEST_F(FeedTest, ADepartureWaitsForTheLastReceiptWhileTheStreamIsOpen) {
  const std::pair<std::function<void()>, Outcome> endings[] = {
      {[&] { exchange(); }, Outcome::delivered},
      {[&] { outbox().detach(); }, Outcome::closed},
      {[&] { router_.expire(now_ += kCloseTime); }, Outcome::closed}};
  for (const auto& [end, outcome] : endings) {
    resubscribe(kTerms);
    outbox().attach(peer_.membership);
    const auto tally = std::make_shared<Tally>();
    Publication one{.channel = "a", .messages = {"x"}, .tally = tally};
    ASSERT_TRUE(router_.try_publish(one, now_).value());
    transmit();
    inbox_.close();
    set_state(mesh::State::left);
    ASSERT_FALSE(router_.complete(*tally, now_));
    EXPECT_EQ(publish(1000), 1000u);
    end();
    router_.rebalance(now_);
    EXPECT_EQ(tally->begin()->second, outcome);
    EXPECT_TRUE(router_.outboxes().empty());
  }
}

TEST_F(FeedTest, AMessageTravelsOnceToANode) {
  offer("a", {2});
  offer("b", {3});
  offer("a/", {4});
  publish(2);
  const Bytes frame = outbox().take_frame();
  const Batch batch = codec::decode<Batch>(frame, "batch").value();
  ASSERT_EQ(batch.messages.size(), 2u);
  EXPECT_EQ(batch.messages[1].targets.size(), 2u);
}

TEST_F(FeedTest, TheConnectionsTicketOverridesTheRecords) {
  publish(2, "a");
  publish(3, "b");
  outbox().attach({.roles = crypto::kRoleClient, .scope = "a"});
  publish(3, "b");
  exchange();
  EXPECT_EQ(drain(), "2 read, 0 missed");
}

TEST_F(FeedTest, ShortLivedPublishersCannotGrowAFrozenInbox) {
  for (uint64_t session = 0; session < 1700; ++session) {
    inbox_.receive({{}, session}, {1, 1}, make_payload("a", "x", 1u), now_ += kSecond);
    inbox_.forget({{}, session});
  }
  EXPECT_EQ(drain(), "1600 read, 100 missed");
  EXPECT_FALSE(inbox_.knows({{}, 1699}));
}

TEST_F(FeedTest, AFrozenNodeThatShedsNeverDelaysThePublisherAndEveryLossIsCounted) {
  for (const Overflow overflow : {Overflow::drop_oldest, Overflow::drop_newest}) {
    resubscribe({.subscription = 1, .messages_max = 3, .overflow = overflow});
    for (int i = 0; i < 40; ++i) {
      Publication large{"a", {Bytes(1u << 20, 'x')}};
      ASSERT_TRUE(router_.try_publish(large, now_).value());
      ASSERT_LE(outbox().bytes(), kWindowBytes + (2u << 20));
    }
    exchange();
    EXPECT_EQ(inbox_.statistics().missed, 37u);
    const bool oldest = overflow == Overflow::drop_oldest;
    EXPECT_EQ(drain(), oldest ? "1 read, 37 missed" : "1 read, 0 missed");
    while (!inbox_.empty()) drain();
    publish(1);
    exchange();
    EXPECT_EQ(drain(), oldest ? "1 read, 0 missed" : "1 read, 37 missed");
  }
}

TEST_F(FeedTest, AReliableSubscriptionIsNeverSkippedSilently) {
  resubscribe({.subscription = 1, .messages_max = 5, .delivery = DeliveryClass::reliable});
  EXPECT_EQ(publish(9), 5u);
  now_ += 10 * kFreezeTime;
  EXPECT_FALSE(flushed(5, now_));
  set_state(mesh::State::failed);
  EXPECT_EQ(publish(1), 0u);
  EXPECT_EQ(router_.flushed(5, Flush::received, now_).error().code, Code::UNAVAILABLE);
  set_state(mesh::State::alive);
  exchange();
  EXPECT_TRUE(flushed(5, now_));
  EXPECT_EQ(drain(), "5 read, 0 missed");

  exchange();
  publish(2);
  set_state(mesh::State::failed);
  now_ += kFailedWindowTime;
  expire();
  EXPECT_EQ(publish(100), 100u);
  EXPECT_EQ(router_.flushed(107, Flush::received, now_).error().code, Code::UNAVAILABLE);
  EXPECT_TRUE(flushed(107, now_));
}

TEST_F(FeedTest, TheLossOfTheLastDatagramsIsReported) {
  resubscribe({.subscription = 1, .delivery = DeliveryClass::lossy});
  publish(4);
  const auto frames = outbox().take_lossy(100, kStreamBytes, now_);
  ASSERT_EQ(std::ranges::count(frames, true, &Outbox::LossyFrame::datagram), 4);
  for (const size_t i : {1u, 0u, 1u}) receive(frames[i].batch);
  exchange();
  EXPECT_EQ(drain(), "1 read, 1 missed");
  EXPECT_TRUE(outbox().take_lossy(100, kStreamBytes, now_).empty());
  const auto repair = outbox().take_lossy(100, kStreamBytes, now_ + kTailRepairTime).at(0);
  EXPECT_FALSE(repair.datagram);
  receive(repair.batch);
  EXPECT_EQ(drain(), "1 read, 1 missed");
}

TEST_F(FeedTest, AGroupsUnhandledMessagesWaitForTheNextMember) {
  const Terms member{.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"};
  resubscribe(member);
  publish(3);
  exchange();
  inbox_.read(1, now_);
  inbox_.acknowledge();
  inbox_.read(1, now_);
  exchange();
  resubscribe(member);
  EXPECT_FALSE(flushed(3, now_));
  exchange();
  const std::vector<MessageView> again = inbox_.read(9, now_);
  ASSERT_EQ(again.size(), 2u);
  EXPECT_EQ(std::pair(again[0].sequence, again[0].kind), std::pair(uint64_t{2}, MessageKind::redelivered));
  EXPECT_FALSE(router_.flushed(3, Flush::handled, now_).value());
  inbox_.acknowledge();
  exchange();
  EXPECT_TRUE(router_.flushed(3, Flush::handled, now_).value());
}

TEST_F(FeedTest, MessagesWaitWhileAGroupsOnlyMemberRestarts) {
  const Terms member{.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"};
  resubscribe(member);
  set_state(mesh::State::left);
  publish(2);
  resubscribe(member);
  publish(1);
  exchange();
  EXPECT_FALSE(router_.flushed(1, Flush::handled, now_).value());
  EXPECT_EQ(inbox_.read(1, now_).at(0).sequence, 1u);
  EXPECT_EQ(drain(), "2 read, 0 missed");
}

TEST_F(FeedTest, AFlushCanWaitForAnEmptyGroup) {
  const Terms member{.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"};
  resubscribe(member);
  set_state(mesh::State::left);
  publish(1);
  EXPECT_TRUE(router_.flushed(0, Flush::handled_by_all, now_).value());
  EXPECT_FALSE(router_.flushed(1, Flush::handled_by_all, now_).value());
  resubscribe(member);
  EXPECT_FALSE(router_.flushed(1, Flush::handled_by_all, now_).value());
  exchange();
  EXPECT_EQ(inbox_.read(1, now_).size(), 1u);
  inbox_.acknowledge();
  exchange();
  EXPECT_TRUE(router_.flushed(1, Flush::handled_by_all, now_).value());
}

TEST_F(FeedTest, AFlushFailsOnceIfAnEmptyGroupDoesNotReturn) {
  resubscribe({.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"});
  set_state(mesh::State::left);
  publish(1);
  EXPECT_TRUE(expire());
  now_ += kFailedWindowTime;
  EXPECT_FALSE(expire());
  EXPECT_EQ(router_.flushed(1, Flush::handled_by_all, now_).error().code, Code::UNAVAILABLE);
  publish(1);
  EXPECT_TRUE(router_.flushed(2, Flush::handled_by_all, now_).value());
}

TEST_F(FeedTest, AGroupThatLeavesForGoodDelaysAndFailsNothing) {
  resubscribe({.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"});
  set_state(mesh::State::left);
  for (int i = 0; i < 20; ++i) {
    Publication large{"a", {Bytes(kMessageBytesMax, 'x')}};
    ASSERT_TRUE(router_.try_publish(large, now_).value());
  }
  for (const uint64_t dropped : {5u, 20u}) {
    EXPECT_EQ(expire(), dropped < 20);
    EXPECT_TRUE(router_.flushed(20, Flush::handled, now_).value());
    std::map<std::string, uint64_t> counters;
    router_.add_status(counters, now_);
    EXPECT_EQ(counters["dropped_total"], dropped);
    now_ += kFailedWindowTime;
  }
}

TEST_F(FeedTest, APostponedMessageStaysUnacknowledged) {
  resubscribe({.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"});
  publish(3);
  exchange();
  inbox_.read(1, now_);
  inbox_.retry(now_);
  inbox_.postpone();
  EXPECT_EQ(inbox_.unacknowledged([](const Origin&) { return true; }), 3u);
  EXPECT_EQ(drain(), "2 read, 0 missed");
  inbox_.acknowledge();
  EXPECT_EQ(inbox_.receipt({}, now_).handled, 0u);
  inbox_.resume();
  EXPECT_EQ(inbox_.read(1, now_).at(0).sequence, 1u);
  inbox_.acknowledge();
  EXPECT_EQ(inbox_.receipt({}, now_).handled, 3u);
}

TEST_F(FeedTest, AGroupGetsTheUnhandledValuesOfAClosedProducerWithAConsumerLimit) {
  const Terms member{.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"};
  resubscribe(member);
  const uint64_t id = router_.open_producer("a", {.consumers_max = 1}).value();
  Publication value{.channel = "a", .messages = {"1"}, .producer = id};
  ASSERT_TRUE(router_.try_publish(value, now_).value());
  exchange();
  router_.close_producer(id);
  resubscribe(member);
  router_.rebalance(now_);
  transmit();
  EXPECT_EQ(drain(), "1 read, 0 missed");
}

TEST_F(FeedTest, AProducerKeepsItsEgressLimit) {
  resubscribe({1});
  const uint64_t id = router_.open_producer("a", {.bytes_per_second = 1000}).value();
  size_t bytes = 0;
  for (const TimeNs end = now_ + 10 * kSecond; now_ < end; now_ += 10 * kMillisecond) {
    Publication value{.channel = "a", .messages = {Bytes(100, '1')}, .producer = id};
    if (router_.try_publish(value, now_).value()) bytes += 100;
  }
  EXPECT_GE(bytes, 10'000u);
  EXPECT_LE(bytes, 10'200u);
}

TEST_F(FeedTest, ADaemonsOutputIsDeliveredOnceFromAnyHost) {
  uint64_t host = 0;
  for (const Stamp& stamp : {Stamp{"d", 1, 1}, Stamp{"d", 1, 2}, Stamp{"d", 1, 2}, Stamp{"d", 2, 1}}) {
    const auto extras = std::make_shared<Extras>(Extras{.stamp = stamp});
    inbox_.receive({{}, ++host}, {1, 1}, make_payload("a", "x", 1u, extras), now_);
  }
  EXPECT_EQ(drain(), "3 read, 0 missed");
}

TEST_F(FeedTest, RetainedMessagesReplaceTheirLiveCopies) {
  publish(2);
  transmit();
  inbox_.prepend({{"a", "x", {}, 0, 2}, {"a", "x", {}, 0, 3}});
  publish(2);
  transmit();
  EXPECT_EQ(drain(), "3 read, 0 missed");
}

TEST(PolicyTable, TheMostSpecificPolicyBoundsWhatIsRetained) {
  PolicyTable table;
  table.assign({{.pattern = ">", .retain = 9}, {.pattern = "a/*", .retain = 2}, {.pattern = "a/b"}});
  EXPECT_EQ(table.find("a/*").pattern, "a/*");
  EXPECT_EQ(table.find("a/>").pattern, ">");
  Retained retained(table, 3 * kMessageBytesMax);
  uint64_t sequence = 0;
  for (const char* channel : {"a/b", "a/c", "a/c", "a/c"}) retained.add({channel, "x", {}, 0, ++sequence});
  for (int i = 0; i < 5; ++i) retained.add({"large", Bytes(kMessageBytesMax, 'x'), {}, 0, ++sequence});
  EXPECT_EQ(retained.find("a/>", [](const std::string&) { return true; }).messages.size(), 2u);
  EXPECT_EQ(retained.size(), 4u);
  table.assign({{.pattern = "a/*", .retain = 1}});
  retained.on_policies_changed();
  EXPECT_EQ(retained.size(), 1u);
}

// The valid examples are from RFC 8949, appendix A.
TEST(Value, CborConvertsOrIsRefused) {
  EXPECT_EQ(json_to_cbor(R"({"a":1,"b":[2,3]})").value(), "\xa2\x61\x61\x01\x61\x62\x82\x02\x03");
  EXPECT_EQ(cbor_to_json("\x5f\x42\x01\x02\x43\x03\x04\x05\xff").value(), R"("AQIDBAU=")");
  for (const char fill : {'\x7f', '\x5f', '\x81', '\x9f', '\xc6', '\x9b'})
    EXPECT_FALSE(cbor_to_json(Bytes(1u << 20, fill)));
  for (const char* bad : {"", "\x61\xff", "\xa1\x01\x02", "\x01\x01", "\xf9\x7e\x01"})
    EXPECT_FALSE(cbor_to_json(bad));
  EXPECT_FALSE(json_to_cbor(Bytes(1u << 20, '[')));
}

TEST(Value, WhatWouldChangeIsRefusedByItsField) {
  const auto refusal = [](const std::string& json, bool cbor) {
    const Result<> checked = check_sendable(json, cbor);
    return checked ? "" : checked.error().message.substr(0, checked.error().message.find(':'));
  };
  const std::string exact = R"([-9223372036854775808,18446744073709551615,"\"99999999999999999999",1e+300])";
  EXPECT_EQ(cbor_to_json(json_to_cbor(exact).value()).value(), exact);
  const std::string wide = R"({"a":"[,","b":[{},{"c":18446744073709551616}]})";
  EXPECT_EQ(refusal(wide, true), R"(field "b[1].c")");
  EXPECT_EQ(refusal(wide, false), "");
  EXPECT_FALSE(json_to_cbor("-9223372036854775809"));
  EXPECT_EQ(refusal(std::string(310, '9'), false), "the value");
  EXPECT_EQ(refusal(std::string(kValueDepthMax, '['), false), "");
  EXPECT_TRUE(refusal(R"({"a":)" + std::string(kValueDepthMax, '['), false).starts_with(R"(field "a[0][0])"));
}

TEST(PatternTrie, AgreesWithTheMatcherOnAllShortNames) {
  std::vector<std::string> patterns{"a", "ab", "*", ">"};
  for (size_t i = 0; i < 4 + 16 + 64; ++i) {
    for (size_t last = 0; last < 4; ++last) patterns.push_back(patterns[i] + "/" + patterns[last]);
  }
  std::erase_if(patterns, [](const std::string& one) { return !check_pattern(one); });
  ASSERT_EQ(patterns.size(), 4u * (1 + 3 + 9 + 27));
  PatternTrie<size_t> trie;
  for (size_t i = 0; i < patterns.size(); ++i) trie.insert(patterns[i], i);
  for (const std::string& channel : patterns) {
    if (!check_channel(channel)) continue;
    std::vector<size_t> found;
    trie.match(channel, found);
    for (size_t i = 0; i < patterns.size(); ++i) {
      EXPECT_EQ(std::ranges::count(found, i), matches(patterns[i], channel) ? 1 : 0)
          << patterns[i] << " " << channel;
    }
  }
  for (size_t i = 0; i < patterns.size(); ++i) trie.erase(patterns[i], i);
  EXPECT_TRUE(trie.empty());
}

}  // namespace
}  // namespace aspen::channel
