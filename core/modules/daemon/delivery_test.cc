// An Outbox against an Inbox, with the network and the store played by the test.
#include <gmock/gmock.h>

#include "core/modules/daemon/feed.h"
#include "core/modules/daemon/outbox.h"

namespace aspen::daemon {
namespace {

using testing::ElementsAre;

class Delivery : public testing::Test {
 protected:
  void SetUp() override { outbox_.resume(1, 1); }

  uint64_t add(const Bytes& data, bool wants_reply = true) {
    const auto done = [this](const Result<Bytes>& result) {
      if (result) return results_.push_back(*result);
      results_.push_back(fmt::format("{} {}", result.error().name(),
                                     result.error().applied == Applied::NO ? "no" : "maybe"));
    };
    return outbox_.add(data, wants_reply, done).value();
  }
  void transmit(bool lose_answers = false) {
    while (const std::optional<Event> event = outbox_.next()) {
      inbox_.offer({}, *event, [this, lose_answers, sequence = event->sequence](Answer answer) {
        if (!lose_answers) outbox_.answered(sequence, std::move(answer));
      });
    }
  }
  void retry(uint64_t life = 1) {
    outbox_.stall();
    outbox_.resume(life, 1);
    transmit();
  }
  // The reply is everything applied so far.
  void process() {
    const Batch batch = inbox_.seal();
    inbox_.commit(batch);
    for (const Input& input : batch.inputs) inbox_.finish({applied_ += input.data});
  }
  void move_host() {
    const Bytes saved = codec::encode(inbox_.save());
    inbox_ = Inbox(2);
    inbox_.restore(codec::decode<Checkpoint>(saved, "checkpoint").value());
  }
  void evict_all_senders() {
    for (uint64_t i = 0; i < kSendersMax; ++i) {
      inbox_.offer({}, {.session = 100 + i, .since = inbox_.durable(), .sequence = 1}, [](const Answer&) {});
      process();
    }
  }
  static Input message(uint64_t sequence) {
    return {.origin = {.subscription = 1}, .sequence = sequence, .data = std::to_string(sequence)};
  }

  Outbox outbox_{"daemon", 0};
  Inbox inbox_{1};
  Bytes applied_;
  std::vector<std::string> results_;
};

TEST_F(Delivery, ASendAndItsDuplicateAreAcknowledgedOnlyWhenDurable) {
  add("a", false);
  transmit(true);
  const Batch batch = inbox_.seal();
  retry();
  EXPECT_TRUE(results_.empty());
  inbox_.commit(batch);
  EXPECT_THAT(results_, ElementsAre(""));
  EXPECT_EQ(inbox_.accepted(), 1U);
}

TEST_F(Delivery, RepliesTravelWithTheCheckpointUntilAcknowledged) {
  add("a");
  add("b");
  transmit(true);
  process();
  move_host();
  retry();
  add("c");
  transmit();
  process();
  EXPECT_THAT(results_, ElementsAre("a", "ab", "abc"));
  EXPECT_EQ(inbox_.save().replies.size(), 1U);
}

TEST_F(Delivery, ALostEventHoldsBackLaterOnesUntilItIsAbandoned) {
  const uint64_t first = add("a");
  const Event delayed = outbox_.next().value_or(Event{});
  add("b");
  transmit();
  EXPECT_EQ(inbox_.accepted(), 0U);
  outbox_.reject(first, first, {Code::DEADLINE_EXCEEDED, ""});
  retry();
  inbox_.offer({}, delayed, [](const Answer&) {});
  process();
  EXPECT_THAT(results_, ElementsAre("DEADLINE_EXCEEDED maybe", "b"));
  EXPECT_EQ(applied_, "b");
}

TEST_F(Delivery, EvictionFailsOnlyEventsInDoubtAndRepeatsNone) {
  add("a");
  transmit(true);
  process();
  evict_all_senders();
  move_host();
  add("b");
  retry();
  retry();
  process();
  evict_all_senders();
  add("c");
  transmit();
  retry();
  process();
  EXPECT_THAT(results_, ElementsAre("SESSION_EXPIRED maybe", "ab", "abc"));
  EXPECT_EQ(inbox_.save().senders.size(), kSendersMax);
}

TEST_F(Delivery, ALostExpiryFailsNoEventThatTheTableWouldKnow) {
  for (const char* data : {"new ", "forgotten"}) {
    evict_all_senders();
    evict_all_senders();
    outbox_.resume(1, 1, inbox_.durable() - kCheckpointEvents);
    add(data);
    transmit(true);
    move_host();
    retry();
    retry();
    process();
  }
  EXPECT_THAT(results_, ElementsAre("new ", "new forgotten"));
}

TEST_F(Delivery, ADaemonAndALogOutliveTheirEviction) {
  const Input output{.data = "paid", .source = Source{"payer", 7, 1}};
  inbox_.offer_own(output);
  inbox_.offer_own({.origin = Origin::of_log(9, 1), .sequence = 5});
  process();
  evict_all_senders();
  const Checkpoint saved = inbox_.save();
  inbox_ = Inbox(2);
  inbox_.restore(saved);
  inbox_.offer_own(output);
  process();
  EXPECT_EQ(applied_, "paid");
  EXPECT_EQ(inbox_.senders().find_log(1)->sequence, 5U);
  for (const Mark& mark : saved.outlived) inbox_.release(mark);
  EXPECT_TRUE(inbox_.save().outlived.empty());
}

TEST_F(Delivery, AnEventInDoubtDoesNotReachTheNextLife) {
  add("a");
  transmit(true);
  add("b");
  inbox_ = Inbox(1);
  retry(2);
  process();
  EXPECT_THAT(results_, ElementsAre("NOT_FOUND maybe", "b"));
}

TEST_F(Delivery, TheWindowAndTheBacklogAreBounded) {
  for (size_t i = 0; i <= kBacklogEventsMax; ++i) add("", false);
  while (!outbox_.stalled()) {
    transmit();
    EXPECT_LE(outbox_.in_flight(), kWindowEvents);
    inbox_.commit(inbox_.seal());
  }
  EXPECT_EQ(inbox_.backlog(), kBacklogEventsMax);
  EXPECT_EQ(results_.size(), kBacklogEventsMax);
  outbox_.reject(0, UINT64_MAX, {Code::DEADLINE_EXCEEDED, ""});
  EXPECT_EQ(results_.back(), "DEADLINE_EXCEEDED no");
}

TEST_F(Delivery, AnEvictedReplyIsAnErrorAndNotASecondApply) {
  applied_.resize(kEventBytesMax);
  const size_t calls = kRepliesBytesMax / kEventBytesMax;
  for (size_t i = 0; i < calls; ++i) add("");
  transmit(true);
  process();
  retry();
  EXPECT_EQ(results_.at(0).substr(0, 99), "LIMIT_EXCEEDED maybe");
  EXPECT_EQ(results_.at(1).size(), kEventBytesMax);
  EXPECT_EQ(inbox_.accepted(), calls);
}

TEST_F(Delivery, ATargetDropsTheMessagesThatItsSourceLogged) {
  Feed feed(inbox_);
  feed.receive(message(2));
  const Batch logged{1, 1, {message(1), message(2), message(3)}};
  ASSERT_TRUE(inbox_.replay(logged));
  EXPECT_FALSE(inbox_.replay(logged));
  feed.replayed(logged);
  feed.receive(message(3));
  feed.receive(message(7));
  feed.open(1, {NodeId()});
  const Batch fresh = inbox_.seal();
  ASSERT_EQ(fresh.inputs.size(), 1U);
  EXPECT_EQ(fresh.inputs[0].sequence, 7U);
  EXPECT_EQ(fresh.inputs[0].missed, 0U);
}

TEST_F(Delivery, AGapInAnotherDaemonsOutputsCountsAlthoughThatOneHasMoved) {
  const auto output = [](uint64_t host, uint64_t number) {
    return Input{
        .origin = {.session = host, .subscription = 1}, .sequence = 1, .source = Source{"a", 1, number}};
  };
  ASSERT_TRUE(inbox_.replay({1, 1, {output(1, 8)}}));
  inbox_.set_epoch(2);
  inbox_.offer_message(output(2, 14), 2);
  EXPECT_EQ(inbox_.seal().inputs.at(0).missed, 5U);
}

TEST_F(Delivery, APublisherThatMissedTheMoveReportsItsGapOnce) {
  Feed feed(inbox_);
  ASSERT_TRUE(inbox_.replay({1, 1, {message(1)}}));
  inbox_.set_epoch(2);
  feed.open(1, {});
  for (const uint64_t sequence : {4, 9}) feed.receive(message(sequence));
  const Batch fresh = inbox_.seal();
  EXPECT_EQ(fresh.inputs.at(0).missed, 2U);
  EXPECT_EQ(fresh.inputs.at(1).missed, 0U);
}

}  // namespace
}  // namespace aspen::daemon
