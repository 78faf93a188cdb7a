// The Routers of a daemon's hosts and the Inboxes of one subscribing node, joined by hand.
#include <gtest/gtest.h>

#include "core/modules/channel/inbox.h"
#include "core/modules/channel/router.h"

namespace aspen::channel {
namespace {

class LedgerTest : public testing::Test {
 protected:
  using Numbers = std::vector<uint64_t>;
  struct Host {
    Host(LedgerTest& test, uint64_t session) : origin{{}, session}, router(test.policies_, test.self_) {}
    Origin origin;
    Router router;
    std::shared_ptr<Ledger> ledger;
  };

  LedgerTest() { self_.membership.roles = peer_.membership.roles = crypto::kRoleClient; }

  static mesh::Offer offer_of(const Terms& terms) {
    return {mesh::OfferKind::subscription, ">", codec::encode(terms)};
  }
  void subscribe(uint64_t id, DeliveryClass delivery, std::string group = {}) {
    const Terms terms{.subscription = id, .delivery = delivery, .group = std::move(group)};
    inboxes_.emplace(id, terms);
    peer_.record.offers.insert(offer_of(terms));
    for (Host& host : hosts_) host.router.update({peer_, {}, {offer_of(terms)}}, now_);
  }
  void unsubscribe(uint64_t id) {
    inboxes_.at(id).close();
    for (Host& host : hosts_) exchange(host);
    peer_.record.offers.erase(offer_of(inboxes_.extract(id).mapped().terms()));
  }
  // The mesh shows one more node of the group "g", which has just failed.
  void fail_member() {
    mesh::Peer& member = failed_.emplace_back(peer_);
    member.record.node.key[0] = static_cast<uint8_t>(failed_.size());
    member.record.offers = {offer_of({.subscription = 1, .delivery = DeliveryClass::reliable, .group = "g"})};
    member.state = mesh::State::failed;
    member.gone_at = now_;
    for (Host& host : hosts_) host.router.update({member, {}, {}}, now_);
  }
  void pass(int seconds) {
    for (; seconds > 0; --seconds, now_ += kSecond) {
      for (Host& host : hosts_) host.router.expire(now_);
    }
  }
  Host& start(Debts inherited = {}) {
    Host& host = hosts_.emplace_back(*this, hosts_.size() + 1);
    for (const mesh::Peer& member : failed_) host.router.update({member, {}, {}}, now_);
    host.router.update({peer_, {}, {}}, now_);
    host.ledger = std::make_shared<Ledger>(host.router, std::move(inherited));
    return host;
  }
  Host& move_from(Host& source) {
    source.ledger->write_off_silent(now_);
    Debts debts = source.ledger->debts();
    source.ledger->recall();
    return start(std::move(debts));
  }
  void publish(Host& host, const Numbers& outputs, bool may_repeat = false) const {
    for (const uint64_t output : outputs) {
      Publication one{.channel = "a",
                      .messages = {std::to_string(output)},
                      .extras = std::make_shared<Extras>(Extras{.stamp = Stamp{"d", 1, output}}),
                      .ledger = host.ledger,
                      .may_repeat = may_repeat};
      if (host.router.try_publish(one, now_).value_or(false)) continue;
      ASSERT_TRUE(std::exchange(host.ledger->has_new_creditor, false));
      ASSERT_TRUE(host.router.try_publish(one, now_).value());
    }
  }
  void exchange(Host& host) {
    host.router.rebalance(now_);
    Outbox& outbox = *host.router.find(peer_.id());
    while (outbox.has_unsent()) {
      const Bytes frame = outbox.take_frame();
      const Batch batch = codec::decode<Batch>(frame, "batch").value();
      for (const Delivery& one : batch.messages) {
        const auto payload =
            make_payload("a", Bytes(one.data), one.sequence, std::make_shared<Extras>(*one.extras));
        for (const Target& target : one.targets)
          inboxes_.at(target.subscription).receive(host.origin, target, payload, now_);
      }
    }
    for (auto& [id, inbox] : inboxes_) {
      if (inbox.knows(host.origin)) outbox.acknowledge({{inbox.receipt(host.origin, now_)}}, now_);
    }
  }
  // As "1 (2 missed) 4* ", where the star marks a possible repeat.
  std::string handle(uint64_t id, size_t count = kReadCountMax) {
    std::string text;
    for (const MessageView& one : inboxes_.at(id).read(count, now_)) {
      if (one.missed > 0) text += fmt::format("({} missed) ", one.missed);
      text += fmt::format("{}{} ", one.data, one.kind == MessageKind::live ? "" : "*");
    }
    inboxes_.at(id).acknowledge();
    return text;
  }

  TimeNs now_ = kSecond;
  mesh::Peer peer_;
  mesh::Peer self_;
  std::vector<mesh::Peer> failed_;
  PolicyTable policies_;
  std::list<Host> hosts_;
  std::map<uint64_t, Inbox> inboxes_;
};

TEST_F(LedgerTest, AnOutputIsSettledWhenItsGroupHasHandledIt) {
  for (const uint64_t member : {1, 2}) subscribe(member, DeliveryClass::reliable, "g");
  Host& host = start();
  publish(host, {1, 2, 3, 4});
  EXPECT_TRUE(host.ledger->in_transit(now_));
  exchange(host);
  EXPECT_FALSE(host.ledger->in_transit(now_));
  EXPECT_EQ(handle(2), "2 4 ");
  exchange(host);
  EXPECT_EQ(host.ledger->take_settled(), Numbers({2, 4}));
}

TEST_F(LedgerTest, AnOutputThatItsGroupGivesUpCountsAsDropped) {
  subscribe(1, DeliveryClass::reliable, "g");
  Host& host = start();
  publish(host, {1, 2});
  exchange(host);
  const Receipt receipt = inboxes_.at(1).receipt(host.origin, now_);
  host.router.find(peer_.id())->acknowledge({.given_up = std::vector<GivenUp>{{1, receipt.position}}}, now_);
  EXPECT_EQ(host.ledger->take_dropped(), 1U);
}

TEST_F(LedgerTest, AHostWithoutItsLeasePublishesNothing) {
  subscribe(1, DeliveryClass::ordered);
  Host& host = start();
  host.ledger->is_current = [] { return false; };
  Publication old{.channel = "a",
                  .messages = {"1"},
                  .extras = std::make_shared<Extras>(Extras{.stamp = Stamp{"d", 1, 1}}),
                  .ledger = host.ledger};
  EXPECT_FALSE(host.router.try_publish(old, now_));
}

TEST_F(LedgerTest, ALateJoinerGetsNothingAgainThatARetainedOutputCovers) {
  subscribe(1, DeliveryClass::ordered);
  inboxes_.at(1).prepend({{.channel = "a", .data = "2", .sequence = 9, .stamp = Stamp{"d", 1, 2}}});
  Host& next = start();
  publish(next, {1, 2, 3}, true);
  exchange(next);
  EXPECT_EQ(handle(1), "2* 3* ");
}

TEST_F(LedgerTest, ASilentSubscriberGetsOrCountsEachOutputWhicheverHostItHearsFirst) {
  for (const bool old_first : {false, true}) {
    hosts_.clear();
    inboxes_.clear();
    subscribe(1, DeliveryClass::reliable);
    subscribe(2, DeliveryClass::ordered);
    Host& old = start();
    publish(old, {1, 2});
    now_ += kFreezeTime;
    Host& next = move_from(move_from(old));
    publish(next, {1, 2, 3, 4});
    for (Host* host : {old_first ? &old : &next, &old, &next}) exchange(*host);
    EXPECT_EQ(handle(1), "1 2 3 4 ");
    EXPECT_EQ(handle(2), old_first ? "1 2 3 4 " : "(2 missed) 3 4 ");
    EXPECT_EQ(inboxes_.at(2).missed(), old_first ? 0U : 2U);
    EXPECT_TRUE(next.ledger->debts().owed.empty());
  }
}

TEST_F(LedgerTest, WhatAMemberHoldsDuringAMoveIsHandledOnce) {
  for (const uint64_t member : {1, 2}) subscribe(member, DeliveryClass::reliable, "g");
  Host& old = start();
  publish(old, {1, 2, 3, 4});
  exchange(old);
  EXPECT_EQ(handle(2), "2 4 ");
  Host& next = move_from(old);
  publish(next, {1, 2, 3, 4});
  exchange(next);
  EXPECT_EQ(handle(1, 1), "1 ");
  unsubscribe(1);
  exchange(old);
  EXPECT_EQ(handle(2), "");
  exchange(next);
  EXPECT_EQ(handle(2), "3* ");
}

TEST_F(LedgerTest, AGroupWithoutMembersIsAwaitedByTheNextHost) {
  subscribe(1, DeliveryClass::reliable, "g");
  Host& old = start();
  publish(old, {1});
  unsubscribe(1);
  publish(old, {2});
  Host& next = move_from(old);
  publish(next, {1, 2, 3});
  subscribe(2, DeliveryClass::reliable, "g");
  exchange(next);
  EXPECT_EQ(handle(2), "1* 2* 3* ");
}

TEST_F(LedgerTest, AGroupIsAwaitedForAMinuteAfterItsLastMemberWhoeverFailedBefore) {
  for (const int earlier_by : {1, 30, 59, 61, 200}) {
    for (const int way : {0, 1, 2, 3}) {
      const bool closes = way % 2 == 0;
      const bool moves = way >= 2;
      SCOPED_TRACE(fmt::format("{} s earlier, closes: {}, moves: {}", earlier_by, closes, moves));
      hosts_.clear();
      inboxes_.clear();
      peer_.record.offers.clear();
      failed_.clear();
      subscribe(1, DeliveryClass::reliable, "g");
      Host* host = &start();
      fail_member();
      pass(earlier_by);
      publish(*host, {1});
      unsubscribe(1);
      if (!closes) fail_member();
      if (moves) publish(*(host = &move_from(*host)), {1});
      publish(*host, {2, 3, 4});
      pass(58);
      subscribe(2, DeliveryClass::reliable, "g");
      exchange(*host);
      std::string handled = handle(2);
      std::ranges::sort(handled);
      EXPECT_EQ(handled, "    ****1234");
    }
  }
}

TEST_F(LedgerTest, ASubscriberThatTheMeshHasForgottenGetsOrCountsEachOutput) {
  subscribe(2, DeliveryClass::ordered);
  subscribe(1, DeliveryClass::reliable);
  Host& old = start();
  publish(old, {1});
  const auto offers = std::exchange(peer_.record.offers, {});
  Host& next = move_from(old);
  publish(next, {1, 2});
  Host& last = move_from(next);
  publish(last, {1, 2, 3});
  EXPECT_EQ(last.ledger->take_settled(), Numbers());
  peer_.record.offers = offers;
  last.router.update({peer_, {}, {}}, now_);
  publish(last, {4});
  exchange(last);
  EXPECT_EQ(handle(2), "(3 missed) 4 ");
  EXPECT_EQ(handle(1), "1 2 3 4 ");
}

TEST_F(LedgerTest, AGroupThatStaysEmptyIsGivenUpAndCounted) {
  Host& host = start({.creditors = {{"g", ">"}}});
  publish(host, {1, 2});
  EXPECT_EQ(host.ledger->take_settled(), Numbers());
  host.router.expire(now_ + kFailedWindowTime);
  EXPECT_EQ(host.ledger->take_settled(), Numbers({1, 2}));
  EXPECT_EQ(host.ledger->take_dropped(), 2U);
  EXPECT_TRUE(host.ledger->debts().creditors.empty());
}

TEST_F(LedgerTest, AfterACrashOnlyPossibleRepeatsAreMarked) {
  for (const uint64_t member : {1, 2}) subscribe(member, DeliveryClass::reliable, "g");
  subscribe(3, DeliveryClass::ordered);
  Host& old = start();
  publish(old, {1, 2});
  exchange(old);
  unsubscribe(1);
  subscribe(4, DeliveryClass::ordered);
  Host& next = start();
  publish(next, {1, 2, 3}, true);
  publish(next, {4});
  exchange(next);
  EXPECT_EQ(handle(2), "2 1* 3* 4 ");
  EXPECT_EQ(handle(3), "1 2 3 4 ");
  EXPECT_EQ(handle(4), "1* 2* 3* 4 ");
}

TEST_F(LedgerTest, OutputsThatAHostWithoutDebtsDeliversTooLateAreCounted) {
  subscribe(1, DeliveryClass::ordered);
  Host& old = start();
  publish(old, {1});
  exchange(old);
  publish(old, {2, 3});
  Host& next = start();
  publish(next, {4});
  exchange(next);
  exchange(old);
  publish(next, {5});
  exchange(next);
  EXPECT_EQ(handle(1), "1 4 (2 missed) 5 ");
}

}  // namespace
}  // namespace aspen::channel
