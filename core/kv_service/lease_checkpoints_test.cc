// Leases under a succession of leaders, over a real state machine.
#include <gtest/gtest.h>

#include <deque>
#include <random>

#include "core/kv/snapshot_scan.h"
#include "core/kv/test_log.h"
#include "core/kv_service/lease_keeper.h"

namespace aspen::node {
namespace {

class LeasesAcrossLeaders : public testing::Test, public LeaseHost {
 protected:
  using Kind = kv::Command::Kind;

  std::optional<raft::Term> reign() const override { return 1; }
  raft::Index applied() const override { return machine->applied(); }
  raft::Index last_index() const override { return machine->applied(); }
  std::vector<kv::LeaseClock::Lease> leases() const override {
    std::vector<kv::LeaseClock::Lease> all;
    for (const kv::Lease& one :
         kv::must(kv::list_leases(machine->store(), 1, kv::layout::RowKind::lease, 0, SIZE_MAX)))
      all.push_back({one.id, one.ttl, one.ends});
    return all;
  }
  std::optional<kv::Lease> find(kv::LeaseId id) const override {
    return machine->lease(id) ? std::optional(*machine->lease(id)) : std::nullopt;
  }
  kv::DueLeases due_put_leases(kv::LeaseEnd from, DurationNs time) const override {
    return kv::must(kv::due_leases(machine->store(), 1, from, time, 3));
  }
  void expire(std::vector<kv::LeaseId> ids, Proposed done) override {
    proposed.emplace_back(kv::Command{.kind = Kind::leases_expire, .leases = ids}, std::move(done));
  }
  DurationNs lease_time() const override {
    return *kv::stored_lease_time(machine->store(), machine->generation(kv::Keyspace::user));
  }
  bool may_checkpoint() override { return true; }
  void checkpoint(kv::LeaseCheckpoint checkpoint, Proposed done) override {
    proposed.emplace_back(kv::Command{.kind = Kind::leases_checkpoint, .checkpoint = checkpoint},
                          std::move(done));
  }
  void confirm(Confirmed ready) override { ready({}); }

  void SetUp() override {
    log.run_raw(*machine, {.kind = Kind::raise_version, .cluster_version = kv::kClusterVersionMax});
    change_leader();
  }
  // What was proposed may or may not be in the new leader's log.
  void change_leader() {
    keeper.emplace(*this);
    if (random() % 2 == 0) commit();
    proposed.clear();
    keeper->tick(now);
  }
  void commit() {
    for (auto& [command, done] : std::exchange(proposed, {})) {
      log.run_raw(*machine, command);
      for (const kv::LeaseId id : command.leases) keeper->removed(id);
      done({});
    }
  }
  void tick() {
    if (random() % 3 != 0) commit();
    keeper->tick(now += LeaseKeeper::kTickPeriod);
  }
  kv::LeaseId grant(DurationNs ttl, bool for_put = false) {
    log.run_raw(*machine, {.kind = Kind::lease_grant, .ttl = ttl, .for_put = for_put});
    keeper->granted(applied(), ttl, now);
    return applied();
  }
  kv::LeaseId put(DurationNs ttl, const Bytes& key) {
    kv::Command command{.transaction = {.then = {kv::put(key, "value")}}, .ttl = ttl, .expires = true};
    EXPECT_TRUE(keeper->stamp(command, now));
    log.run(*machine, command);
    keeper->granted_by_put({applied(), command.lease_ends});
    return applied();
  }

  std::mt19937 random{1};
  TimeNs now = 0;
  kv::TestLog log;
  std::unique_ptr<kv::StateMachine> machine = kv::open_machine();
  std::deque<std::pair<kv::Command, Proposed>> proposed;
  std::optional<LeaseKeeper> keeper;
};

TEST_F(LeasesAcrossLeaders, NeverEndEarly) {
  struct Promise {
    DurationNs ttl;
    TimeNs until;
  };
  std::map<kv::LeaseId, Promise> promises;
  size_t ended = 0;
  for (int step = 0; step < 20'000; ++step, tick()) {
    if (const DurationNs ttl = (2 + (random() % 20)) * kSecond; promises.size() < 8)
      promises[step % 2 == 0 ? grant(ttl) : put(ttl, std::to_string(step))] = {ttl, now + ttl};
    if (random() % 40 == 0) {
      const kv::LeaseId id = std::next(promises.begin(), random() % promises.size())->first;
      keeper->keep_alive({id}, now, [&, id, asked = now](Result<std::vector<DurationNs>> ttls) {
        if (ttls && ttls->at(0) != 0)
          promises.at(id).until = std::max(promises.at(id).until, asked + ttls->at(0));
      });
    }
    if (random() % 100 == 0) change_leader();
    ended += std::erase_if(promises, [&](const auto& one) {
      if (machine->lease(one.first)) return false;
      EXPECT_GE(now, one.second.until) << "lease " << one.first;
      return true;
    });
  }
  EXPECT_GT(ended, 100U);
}

TEST_F(LeasesAcrossLeaders, EndAlthoughNoLeaderLastsAsLong) {
  for (const DurationNs ttl : {8 * kSecond, 60 * kSecond, 3600 * kSecond}) {
    const TimeNs began = now;
    for (const kv::LeaseId id = grant(ttl); machine->lease(id);) {
      ASSERT_LT(now - began, ttl * 3 / 2);
      tick();
      if ((now - began) % (ttl / 4) == 0) change_leader();
    }
  }
}

TEST_F(LeasesAcrossLeaders, ThoseOfPutsEndInTimeAndLeaveNothing) {
  for (const DurationNs ttl : {8 * kSecond, 60 * kSecond, 3600 * kSecond}) {
    const TimeNs began = now;
    for (int i = 0; i < 20; ++i) put(ttl, std::to_string(i % 15));
    EXPECT_EQ(machine->lease_counts(kv::Keyspace::user).total(), 0U);
    EXPECT_EQ(machine->leases(0, SIZE_MAX)->size(), 15U);
    EXPECT_EQ(keeper->remaining(applied(), now), ttl);
    while (!machine->range({})->entries.empty()) {
      ASSERT_LT(now - began, ttl * 3 / 2);
      tick();
      if ((now - began) % (ttl / 4) == 0) change_leader();
    }
    EXPECT_GE(now - began, ttl);
    EXPECT_FALSE(due_put_leases({}, 0).first);
  }
}

TEST_F(LeasesAcrossLeaders, ThatOfAPutOutlastsASlowKeepAlive) {
  const kv::LeaseId id = put(kSecond, "a");
  while (now < kSecond * 9 / 10) tick();
  DurationNs kept = 0;
  keeper->keep_alive({id}, now, [&](const auto& ttls) { kept = ttls->at(0); });
  for (int i = 0; i < 5; ++i) keeper->tick(now += LeaseKeeper::kTickPeriod);
  commit();
  EXPECT_EQ(kept, kSecond);
  EXPECT_TRUE(machine->lease(id));
}

TEST_F(LeasesAcrossLeaders, ThoseOfPutsTakeAndLoseKeysLikeOthers) {
  for (int step = 0; step < 500; ++step) {
    const Bytes key(1, static_cast<char>('a' + (random() % 6)));
    const std::vector<kv::Lease> before = *machine->leases(0, SIZE_MAX);
    const kv::LeaseId some = before.empty() ? 0 : before[random() % before.size()].id;
    const auto action = random() % 8;
    if (action < 2) put(kSecond, key);
    if (action == 2) log.run(*machine, kv::write({kv::erase(key)}));
    if (action == 3) log.run_raw(*machine, {.kind = Kind::lease_revoke, .leases = {some}});
    if (action > 3) log.run(*machine, kv::write({kv::put(key, "other", action == 4 ? 0 : some)}));

    std::map<kv::LeaseId, std::vector<Bytes>> expected;
    const kv::RangeReply all = *machine->range({});
    for (const kv::KeyRecord& entry : all.entries) expected[entry.record.lease].push_back(entry.key);
    expected.erase(0);
    for (const auto& [id, keys] : expected) ASSERT_EQ(machine->lease_keys(id, {}), keys);
    const auto checked = kv::must(kv::scan_store(machine->store().snapshot(), [] { return false; }));
    ASSERT_EQ(checked.state.leases, expected.size());
  }
  const auto other = kv::open_machine();
  log.apply(*other, 7);
  EXPECT_EQ(*other->fingerprint(), *machine->fingerprint());
}

TEST_F(LeasesAcrossLeaders, OneThatIsRenewedCostsNoWrites) {
  const kv::LeaseId id = grant(9 * kSecond);
  for (; now < 100 * kSecond; tick()) {
    if (now % (3 * kSecond) == kSecond * 5 / 2) keeper->keep_alive({id}, now, [](const auto&) {});
    if (now % (20 * kSecond) == 0) change_leader();
  }
  EXPECT_TRUE(machine->lease(id));
  EXPECT_LE(applied(), id + 4) << "only before its first renewal";
}

TEST_F(LeasesAcrossLeaders, ThatOfAPutEndsWithItsLastKey) {
  for (const bool for_put : {false, true}) {
    for (const kv::Op& leaving :
         {kv::erase("a"), kv::put("a", "plain"), kv::put("a", "other", grant(kSecond))}) {
      const kv::LeaseId id = grant(kSecond, for_put);
      log.run(*machine, kv::write({kv::put("a", "", id), kv::put("b", "", id)}));
      log.run(*machine, kv::write({kv::erase("b"), kv::put("a", "again", id)}));
      ASSERT_TRUE(machine->lease(id));
      log.run(*machine, kv::write({leaving}));
      EXPECT_NE(machine->lease(id).has_value(), for_put);
      EXPECT_EQ(machine->lease_counts(kv::Keyspace::user).total(), leases().size());
    }
  }
}

}  // namespace
}  // namespace aspen::node
