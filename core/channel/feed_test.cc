// A Router and an Inbox joined by hand, on a clock that the test moves.
#include <gtest/gtest.h>

#include "core/channel/inbox.h"
#include "core/channel/router.h"

namespace aspen::channel {
namespace {

class FeedTest : public testing::Test {
 protected:
  static constexpr size_t kCost = kMessageOverheadBytes + 2;
  static constexpr Terms kTerms{1, 100 * kCost};

  FeedTest() {
    peer_.membership.roles = crypto::kRoleClient;
    offer(">", kTerms);
  }
  void offer(const std::string& pattern, Terms terms) {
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
      std::vector<Bytes> one{"x"};
      if (!router_.try_publish(channel, one, now_)) return i;
    }
    return count;
  }
  void transmit() {
    while (outbox().has_unsent()) {
      const Bytes frame = outbox().take_frame();
      const Batch batch = codec::decode<Batch>(frame, "batch").value();
      for (const Delivery& one : batch.messages) {
        inbox_.receive({}, one.targets.at(0),
                       std::make_shared<Payload>(Bytes(one.channel), Bytes(one.data), one.sequence), now_);
      }
    }
  }
  void exchange() {
    transmit();
    outbox().acknowledge({{inbox_.receipt({}, now_)}}, now_);
  }
  std::string drain() {
    const std::vector<Message> batch = inbox_.read(kReadCountMax, now_);
    uint64_t missed = 0;
    for (const Message& message : batch) missed += message.missed;
    return fmt::format("{} read, {} missed", batch.size(), missed);
  }

  TimeNs now_ = kSecond;
  mesh::Peer peer_;
  Router router_;
  Inbox inbox_{kTerms};
};

TEST_F(FeedTest, AReaderThatSlowsDownLosesNothing) {
  uint64_t sequence = 0;
  for (const DurationNs pace : {kMicrosecond, 80 * kMillisecond, 2 * kSecond}) {
    for (int round = 0; round < 20; ++round) {
      ASSERT_LE(publish(1000), 100u);
      exchange();
      inbox_.begin_read(now_);
      const std::vector<Message> batch = inbox_.read(0, now_);
      exchange();
      for (const Message& message : batch) {
        ASSERT_EQ(message.sequence, ++sequence);
        now_ += pace;
      }
    }
  }
  EXPECT_GT(sequence, 15 * kReadCountDefaultMax);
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
  EXPECT_FALSE(router_.flushed(1, now_));
  exchange();
  EXPECT_TRUE(router_.flushed(20, now_));
  EXPECT_EQ(drain(), "20 read, 0 missed");
}

TEST_F(FeedTest, ASilentNodeDelaysFlushAndPublishOnlyOnce) {
  publish(1);
  EXPECT_FALSE(router_.flushed(1, now_ + kFreezeTime - 1));
  now_ += kFreezeTime;
  EXPECT_EQ(publish(999), 999u);
  EXPECT_TRUE(router_.flushed(1000, now_));
}

TEST_F(FeedTest, AFailedNodeThatReturnsIsToldWhatItMissed) {
  set_state(mesh::State::failed);
  EXPECT_EQ(publish(500), 500u);
  now_ += kFailedWindowTime;
  EXPECT_TRUE(router_.expire(now_));
  set_state(mesh::State::alive);
  exchange();
  EXPECT_EQ(drain(), "1 read, 499 missed");

  set_state(mesh::State::failed);
  publish(3);
  now_ += kFailedKeepTime;
  EXPECT_FALSE(router_.expire(now_));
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
    inbox_.receive({{}, session}, {1, 1}, std::make_shared<Payload>("a", "x", 1u), now_ += kSecond);
    inbox_.forget({{}, session});
  }
  EXPECT_EQ(drain(), "1600 read, 100 missed");
  EXPECT_FALSE(inbox_.knows({{}, 1699}));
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
