#include "core/modules/mesh/gossip.h"

#include <gtest/gtest.h>

#include <deque>

#include "core/crypto/ticket.h"
#include "core/modules/mesh/record.h"

namespace aspen::mesh {
namespace {

// Cores joined by a network without delay. Node 0 is the only member.
class GossipTest : public testing::Test {
 protected:
  struct Core {
    Core(const crypto::KeyPair& key, const NetworkId& network, Record record, bool is_member,
         Gossip::LinkOf link_of)
        : catalog(key, network, {.record = std::move(record)}, {}),
          gossip(catalog, is_member, std::move(link_of)) {}
    Catalog catalog;
    Gossip gossip;
    std::string address;
  };

  static crypto::KeyPair key_of(size_t i) {
    crypto::initialize();
    return crypto::KeyPair::from_seed({static_cast<uint8_t>(i), static_cast<uint8_t>(i >> 8)});
  }
  const NodeId& id(size_t i) { return keys_[i].id(); }
  Catalog& catalog(size_t i) { return cores_[i]->catalog; }
  Gossip& gossip(size_t i) { return cores_[i]->gossip; }

  void boot(size_t i, uint64_t version, const std::string& address) {
    auto grant = crypto::issue(root_.id(), {}, root_, {.subject = id(i), .roles = crypto::kRolesAll});
    cores_[i] = std::make_unique<Core>(keys_[i], root_.id(),
                                       Record{.node = id(i),
                                              .version = version,
                                              .session = std::hash<std::string>()(address),
                                              .chain = {*grant}},
                                       i == 0, [this, i](const NodeId& node) {
                                         return is_cut(i, places_.at(node))
                                                    ? Gossip::Link()
                                                    : Gossip::Link{Gossip::Link::State::answering, version_};
                                       });
    cores_[i]->address = address;
    gossip(i).set_time(now_, 0);
    if (i == 0) return gossip(i).advertise(address);
    gossip(i).set_members({id(0)});
    gossip(i).sync(id(0));
    deliver();
  }
  void add(size_t count) {
    for (size_t i = cores_.size(); count > 0; --count, ++i) {
      places_[keys_.emplace_back(key_of(i)).id()] = i;
      cores_.emplace_back();
      boot(i, 1000, fmt::format("10.0.0.{}:1", i));
    }
  }
  void form(size_t count) {
    add(count);
    run(3 * kSecond);
  }
  bool is_cut(size_t a, size_t b) { return b >= cores_.size() || cut_(a, b) || cut_(b, a); }
  void deliver() {
    for (bool busy = true; std::exchange(busy, false);) {
      for (size_t from = 0; from < cores_.size(); ++from) {
        while (gossip(from).has_work()) gossip(from).work();
        for (const Gossip::Send& send : gossip(from).take_sends()) {
          const size_t to = places_.at(send.to);
          if (is_cut(from, to) || send.frame.empty()) continue;
          gossip(to).receive(id(from), cores_[from]->address,
                             codec::decode<Frame>(send.frame, "test").value());
          bytes_sent_ += send.frame.size();
          busy = true;
        }
      }
    }
  }
  void run(DurationNs duration) {
    for (const TimeNs end = now_ + duration; now_ < end; deliver()) {
      now_ += kTickPeriod;
      for (auto& core : cores_) {
        core->gossip.set_time(now_, 0, lateness_);
        core->gossip.tick();
        core->gossip.spread();
      }
    }
  }
  // Gives node 0 the record of a node that left, or failed, a while ago.
  NodeId add_gone(State state, std::set<Offer> offers = {}) {
    const crypto::KeyPair key = key_of(1000 + places_.size());
    places_[key.id()] = SIZE_MAX;
    auto grant = crypto::issue(root_.id(), {}, root_, {.subject = key.id(), .roles = crypto::kRolesAll});
    const Record record{.node = key.id(),
                        .version = 1,
                        .left = state == State::left,
                        .chain = {*grant},
                        .offers = std::move(offers)};
    const Entry entry{{key.id(), 1, state}, 5 * kSecond, sign_record(record, root_.id(), key)};
    EXPECT_EQ(catalog(0).merge(entry, now_, 0), Catalog::Merge::changed);
    return key.id();
  }
  size_t bytes_of(const std::function<void()>& action) {
    bytes_sent_ = 0;
    action();
    deliver();
    return bytes_sent_;
  }
  // How many nodes have node `i` in that state.
  size_t seen(size_t i, State state) {
    return std::ranges::count_if(cores_, [&](const auto& core) {
      const Peer* peer = core->catalog.find(id(i));
      return peer != nullptr && peer->state == state;
    });
  }

  crypto::KeyPair root_ = key_of(65'535);
  std::deque<crypto::KeyPair> keys_;
  std::map<NodeId, size_t> places_;
  std::vector<std::unique_ptr<Core>> cores_;
  std::function<bool(size_t, size_t)> cut_ = [](size_t, size_t) { return false; };
  uint32_t version_ = kVersion;  // of every connection
  TimeNs now_ = kSecond;
  DurationNs lateness_ = 0;
  size_t bytes_sent_ = 0;
};

TEST_F(GossipTest, AChangeReachesEveryNodeThroughFewNeighboursWithoutTheMember) {
  form(40);
  cut_ = [](size_t a, size_t) { return a == 0; };
  ASSERT_TRUE(catalog(7).offer({OfferKind::service, "math", Bytes(kEagerRecordBytesMax, 'x')}));
  run(7 * kTickPeriod);
  for (size_t i = 1; i < 40; ++i) {
    EXPECT_EQ(catalog(i).providers(OfferKind::service, "math").size(), 1u);
    EXPECT_LE(gossip(i).neighbours().size(), 10u);
  }
}

TEST_F(GossipTest, ANewcomerGetsACatalogOfSeveralPagesInOneSync) {
  add(6);
  for (size_t i = 1; i < 6; ++i) {
    Result<> offered;
    for (int n = 0; offered; ++n) {
      offered = catalog(i).offer({OfferKind::service, std::to_string(n), Bytes(kOfferDetailBytesMax, 'x')});
    }
    EXPECT_EQ(offered.error().code, Code::LIMIT_EXCEEDED);
    gossip(i).sync(id(0));
  }
  deliver();
  add(1);
  EXPECT_EQ(gossip(6).exchange(id(0)), Gossip::Exchange::done);
  EXPECT_EQ(catalog(6).providers(OfferKind::service, "0").size(), 5u);
}

TEST_F(GossipTest, ASilentNodeFailsAndItsOffersGo) {
  form(6);
  ASSERT_TRUE(catalog(3).offer({OfferKind::service, "math"}));
  run(kSecond);
  cut_ = [](size_t a, size_t) { return a == 3; };
  run(3 * kSecond);
  EXPECT_EQ(seen(3, State::suspect), 5u);
  EXPECT_EQ(catalog(1).providers(OfferKind::service, "math").size(), 1u);
  run(3 * kSecond);
  EXPECT_EQ(seen(3, State::failed), 5u);
  EXPECT_TRUE(catalog(1).providers(OfferKind::service, "math").empty());
}

TEST_F(GossipTest, InALargeMeshAChangeTravelsToEachNodeOnce) {
  form(40);
  run(2 * kContactTime);
  ASSERT_TRUE(catalog(7).offer({OfferKind::service, "math", Bytes(1000, 'x')}));
  const size_t record_bytes = catalog(7).entry(id(7), kRecordBytesMax, now_).record.size();
  EXPECT_LT(bytes_of([&] { run(3 * kTickPeriod); }), 50 * record_bytes);
  for (size_t i = 0; i < 40; ++i) EXPECT_EQ(catalog(i).providers(OfferKind::service, "math").size(), 1u);
}

TEST_F(GossipTest, ALateNodeSuspectsOthersMoreSlowly) {
  form(6);
  lateness_ = kSecond;
  cut_ = [](size_t a, size_t) { return a == 3; };
  run(6 * kSecond);
  EXPECT_EQ(seen(3, State::alive), 6u);
  run(40 * kSecond);
  EXPECT_EQ(seen(3, State::failed), 5u);
}

TEST_F(GossipTest, ASuspectWhoseFramesArriveDoesNotFail) {
  form(3);
  cut_ = [](size_t a, size_t) { return a == 2; };
  for (int i = 0; i < 30; ++i) {
    gossip(1).receive(id(2), "", Update{});
    run(kSecond);
  }
  EXPECT_EQ(catalog(0).status(id(2)).state, State::failed);
  EXPECT_EQ(catalog(1).status(id(2)).state, State::suspect);
}

TEST_F(GossipTest, AFailedProviderComesBackForACallerThatReachesIt) {
  form(30);
  ASSERT_TRUE(catalog(3).offer({OfferKind::service, "math"}));
  run(kSecond);
  cut_ = [](size_t a, size_t) { return a == 3; };
  run(6 * kSecond);
  ASSERT_TRUE(catalog(9).providers(OfferKind::service, "math").empty());
  cut_ = [](size_t a, size_t b) { return a == 3 && b != 9; };
  EXPECT_EQ(gossip(9).recall(OfferKind::service, "math"), id(3));
  deliver();
  for (int i = 0; i < 300; ++i, run(kTickPeriod))
    ASSERT_EQ(catalog(9).providers(OfferKind::service, "math").size(), 1u) << i;
}

TEST_F(GossipTest, ARecordIsAskedForOnceAndThenFromAnotherNode) {
  form(4);
  cut_ = [](size_t a, size_t) { return a == 1; };
  ASSERT_TRUE(catalog(3).offer({OfferKind::service, "math"}));
  for (const size_t from : {0, 2, 3}) gossip(1).receive(id(from), "", Update{{{catalog(3).status(id(3))}}});
  EXPECT_EQ(gossip(1).take_sends().size(), 1u);
  gossip(1).set_time(now_ + kFetchTime, 0);
  gossip(1).tick();
  EXPECT_TRUE(std::ranges::any_of(gossip(1).take_sends(), [&](const Gossip::Send& send) {
    return send.to == id(3) && codec::decode<Want>(send.frame, "test");
  }));
}

TEST_F(GossipTest, NodesThatOnlyTheMemberReachesAreNeverSuspected) {
  form(5);
  const uint64_t checksum = catalog(0).checksum();
  cut_ = [](size_t a, size_t b) { return a != 0 && b != 0; };
  run(20 * kSecond);
  for (size_t i = 0; i < 5; ++i) EXPECT_EQ(catalog(i).checksum(), checksum);
}

TEST_F(GossipTest, APartitionHealsAfterBothSidesForgotEachOther) {
  form(4);
  cut_ = [](size_t a, size_t b) { return a < 2 && b >= 2; };
  run(kKeepFailed + 20 * kSecond);
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(catalog(i).all().size(), 2u);
  cut_ = [](size_t, size_t) { return false; };
  run(3 * kSecond);
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(seen(i, State::alive), 4u);
}

TEST_F(GossipTest, ANodeReturnsAtANewAddressWithAClockThatIsBehind) {
  form(3);
  boot(2, 1, "10.9.9.9:1");
  EXPECT_EQ(catalog(0).find(id(2))->record, catalog(2).self().record);
  run(kSecond);
  EXPECT_EQ(catalog(1).find(id(2))->record.addresses, std::vector<std::string>{"10.9.9.9:1"});
}

// The sync that repairs a catalog may always go to another client, whose reply gives no address.
TEST_F(GossipTest, ANodeThatRestartsWhileNoMemberAnswersLearnsItsAddressLater) {
  form(8);
  for (size_t i = 1; i < 8; ++i) {
    cut_ = [i](size_t a, size_t b) { return a == 0 && b == i; };
    boot(i, 2000, fmt::format("10.0.0.{}:1", i));
    gossip(i).lost(id(0), false);
    run(2 * kSecond);
    cut_ = [](size_t, size_t) { return false; };
    run(3 * kRepairPeriod);
    EXPECT_EQ(catalog(0).find(id(i))->record, catalog(i).self().record) << i;
  }
}

TEST_F(GossipTest, OnlyANodeItselfCanLeaveAndAReplayDoesNotBringItBack) {
  form(3);
  const Entry old = catalog(2).entry(id(2), kRecordBytesMax, now_);
  const Entry forged{{id(2), old.status.version + 1, State::left}, 0, old.record};
  gossip(0).receive(id(1), "", Update{{forged, {{id(2), old.status.version, State::left}}}});
  EXPECT_EQ(gossip(0).records_refused(), 1u);
  run(10 * kSecond);
  EXPECT_EQ(seen(2, State::alive), 3u);
  catalog(2).leave();
  run(kSecond);
  gossip(0).receive(id(1), "", Update{{old}});
  EXPECT_EQ(seen(2, State::left), 3u);
}

TEST_F(GossipTest, APushIsConfirmedAndOffersAreCounted) {
  form(3);
  const Offer offer{OfferKind::subscription, "a/>"};
  ASSERT_TRUE(catalog(1).offer(offer) && catalog(1).offer(offer));
  catalog(1).withdraw(offer);
  const uint64_t version = catalog(1).self().record.version;
  EXPECT_FALSE(gossip(1).push(id(2), version));
  deliver();
  EXPECT_TRUE(gossip(1).push(id(2), version));
  EXPECT_EQ(catalog(2).providers(offer.kind, offer.name).size(), 1u);
  catalog(1).withdraw(offer);
  EXPECT_TRUE(catalog(1).providers(offer.kind, offer.name).empty());
}

TEST_F(GossipTest, APushGoesThroughTheMemberToNodesWithoutAConnection) {
  form(5);
  cut_ = [](size_t a, size_t b) { return a != 0 && b != 0; };
  for (const size_t detail_bytes : {size_t{0}, kOfferDetailBytesMax}) {
    const Offer offer{OfferKind::subscription, std::to_string(detail_bytes), Bytes(detail_bytes, 'x')};
    ASSERT_TRUE(catalog(1).offer(offer));
    const uint64_t version = catalog(1).self().record.version;
    for (size_t i = 2; i < 5; ++i) EXPECT_FALSE(gossip(1).push(id(i), version));
    deliver();
    for (size_t i = 2; i < 5; ++i) {
      EXPECT_TRUE(gossip(1).push(id(i), version));
      EXPECT_EQ(catalog(i).providers(offer.kind, offer.name).size(), 1u);
    }
  }
}

TEST_F(GossipTest, TheMemberDoesNotConfirmAPushThatItCannotDeliver) {
  form(3);
  cut_ = [](size_t a, size_t) { return a == 2; };
  ASSERT_TRUE(catalog(1).offer({OfferKind::subscription, "a"}));
  const uint64_t version = catalog(1).self().record.version;
  EXPECT_FALSE(gossip(1).push(id(2), version));
  deliver();
  gossip(0).receive(id(2), "", Update{{catalog(2).entry(id(1), 0, now_)}});
  deliver();
  EXPECT_FALSE(gossip(1).push(id(2), version));
}

TEST_F(GossipTest, APeerOfVersionOneGetsNoNewMessagesAndAWholeList) {
  form(3);
  add_gone(State::left);
  gossip(1).sync(id(0), true);
  deliver();
  version_ = 1;
  cut_ = [](size_t a, size_t b) { return a == 1 && b == 2; };
  gossip(1).push(id(2), UINT64_MAX);
  gossip(1).request_dial(id(2));
  for (const Gossip::Send& send : gossip(1).take_sends()) EXPECT_EQ(send.to, id(2));
  gossip(1).sync(id(0));
  EXPECT_EQ(codec::decode<Sync>(gossip(1).take_sends().at(0).frame, "test")->entries.size(), 4u);
}

TEST_F(GossipTest, NodesThatAreGoneAddNoBytesToAJoinOrASync) {
  form(2);
  const size_t join_bytes = bytes_of([&] { add(1); });
  const size_t sync_bytes = bytes_of([&] { gossip(2).sync(id(0)); });
  for (int i = 0; i < 100; ++i) {
    add_gone(State::left);
    add_gone(State::failed, {{OfferKind::subscription, "a"}});
  }
  gossip(2).sync(id(0), true);
  deliver();
  EXPECT_EQ(catalog(2).size(), 203u);
  EXPECT_EQ(bytes_of([&] { gossip(2).sync(id(0)); }), sync_bytes);
  EXPECT_LT(bytes_of([&] { add(1); }), 2 * join_bytes);
  gossip(2).sync(id(3), true);
  gossip(0).sync(id(3));
  run(3 * kSecond);
  EXPECT_EQ(catalog(3).size(), 4u);
}

TEST_F(GossipTest, APublisherLearnsOfFailedSubscribers) {
  form(2);
  const NodeId subscriber = add_gone(State::failed, {{OfferKind::subscription, "a"}});
  add_gone(State::failed, {{OfferKind::service, "math"}});
  ASSERT_TRUE(catalog(1).offer({OfferKind::publication, ""}));
  gossip(1).sync(id(0));
  deliver();
  EXPECT_EQ(catalog(1).status(subscriber).state, State::failed);
  EXPECT_EQ(catalog(1).size(), 3u);
}

TEST_F(GossipTest, ASyncStillBringsADepartureToANodeThatMissedIt) {
  form(4);
  catalog(3).leave();
  gossip(1).receive(id(3), "", Update{{catalog(3).entry(id(3), kRecordBytesMax, now_)}});
  gossip(1).sync(id(0));
  deliver();
  EXPECT_EQ(catalog(0).status(id(3)).state, State::left);
  gossip(2).sync(id(0));
  deliver();
  EXPECT_EQ(catalog(2).status(id(3)).state, State::left);
}

TEST_F(GossipTest, ALargeRecordTravelsAsDeltasUnlessThePeerLacksItsBase) {
  form(4);
  auto offer = [](int i) { return Offer{OfferKind::subscription, std::to_string(i), Bytes(500, 'x')}; };
  auto change = [&](int i) {
    catalog(1).withdraw(offer(i));
    ASSERT_TRUE(catalog(1).offer(offer(i + 1000)));
    gossip(1).sync(id(0));
    deliver();
    EXPECT_TRUE(catalog(0).find(id(1))->record == catalog(1).self().record);
  };
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(catalog(1).offer(offer(i)));
  change(0);
  cut_ = [](size_t a, size_t b) { return a == 1 && b == 3; };
  run(kSecond);
  bytes_sent_ = 0;
  for (int i = 1; i < 6; ++i) {
    change(i);
    run(2 * kTickPeriod);
  }
  EXPECT_TRUE(catalog(3).find(id(1))->record == catalog(1).self().record);
  EXPECT_LT(bytes_sent_, 100'000u);  // a fifth of the record
  boot(0, 5000, "10.9.9.9:1");
  change(6);

  // A relay cannot take an offer out.
  const Record before = catalog(1).self().record;
  catalog(1).withdraw(offer(7));
  const Entry honest = catalog(1).entry(id(1), kRecordBytesMax, now_, before.version);
  Entry forged = honest;
  forged.removed.insert(offer(8));
  EXPECT_EQ(catalog(0).merge(forged, now_, 0), Catalog::Merge::record_needed);
  EXPECT_TRUE(catalog(0).find(id(1))->record == before);
  EXPECT_EQ(catalog(0).merge(honest, now_, 0), Catalog::Merge::changed);
}

TEST_F(GossipTest, OneTicketCannotFillTheCatalog) {
  add(1);
  auto admitted = [&](const crypto::Ticket& ticket) {
    const crypto::KeyPair key = crypto::KeyPair::generate();
    Record record{
        .node = key.id(), .version = 1, .chain = *crypto::admit(ticket, key.id(), crypto::kRoleClient)};
    for (int i = 0; i < 63; ++i)
      record.offers.insert({.name = std::to_string(i), .detail = Bytes(kOfferDetailBytesMax, 'x')});
    const Entry entry{.status = {key.id(), 1, State::alive}, .record = sign_record(record, root_.id(), key)};
    return catalog(0).merge(entry, now_, 0) == Catalog::Merge::changed;
  };
  auto tenant = [&] {
    return *crypto::invite(root_.id(), {}, root_, {.roles = crypto::kRoleClient, .scope = "a/"});
  };
  size_t records = 0;
  for (const crypto::Ticket ticket = tenant(); admitted(ticket);) ++records;
  EXPECT_EQ(records, 29u);  // 45% of the bytes
  EXPECT_TRUE(admitted(tenant()));
}

}  // namespace
}  // namespace aspen::mesh
