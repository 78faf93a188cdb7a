// Leases under a succession of leaders, over a real state machine.
#include <gtest/gtest.h>

#include <deque>
#include <random>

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
    for (const kv::Lease& one : kv::must(machine->leases(0, SIZE_MAX)))
      all.push_back({one.id, one.ttl, one.ends});
    return all;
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
      promises[grant(ttl)] = {ttl, now + ttl};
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
