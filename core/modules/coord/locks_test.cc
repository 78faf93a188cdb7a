#include "core/modules/coord/locks.h"

#include "core/kv/extension.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/list.h"
#include "core/node/test_cluster.h"

namespace aspen::coord {
namespace {

class LocksTest : public node::ClusterTest {
 protected:
  using TestNode = node::TestNode;
  static constexpr DurationNs kLongTtl = 600 * kSecond;

  template <typename T>
  static Code code_of(const Result<T>& result) {
    return result ? Code::OK : result.error().code;
  }
  static Result<uint64_t> lock(TestNode& node, DurationNs timeout = 3 * node::kCallTimeout,
                               const char* name = "app/a") {
    return node.with<Locks, uint64_t>(
        [&](Locks& locks, rt::Cx& cx) { return locks.lock(cx, {name}, kLongTtl, false, false); }, timeout);
  }
  static Result<> release(TestNode& node, uint64_t held) {
    return node.with<Locks>([&](Locks& locks, rt::Cx& cx) { return locks.release(cx, held); });
  }
  static bool has_waiters(TestNode& node, uint64_t count) {
    const auto read = [](Client& client, rt::Cx& cx) { return client.read(cx, Kind::lock, "app/a"); };
    return eventually([&] { return node.with<Client, Header>(read).value().waiters == count; });
  }
  static kv::LeaseId lease_of(TestNode& node) {
    const auto ask = [](Client& client, rt::Cx& cx) -> rt::Task<Result<kv::LeaseId>> {
      ASPEN_CO_TRY(const auto hold, co_await client.hold(cx, kLongTtl));
      co_return hold->id().lease;
    };
    return node.with<Client, kv::LeaseId>(ask).value();
  }
  static Code revoke(TestNode& node, kv::LeaseId lease, BytesView prefix = kv::kStepLeaseMark) {
    return code_of(node.run({.kind = kv::Command::Kind::lease_revoke,
                             .leases = {lease},
                             .prefix = Bytes(prefix),
                             .keyspace = kv::Keyspace::system}));
  }
  TestNode connect(TestNode& member, const std::vector<std::string>& allow = {"coordinate"}) {
    return open(options(node::Mode::client, "",
                        member.ticket({.allow = crypto::parse_allow(allow).value()}).value()));
  }
};

TEST_F(LocksTest, HolderAndWaiterSurviveTheLeader) {
  auto members = cluster(3);
  TestNode holder = connect(members[0]), waiter = connect(members[0]);
  const uint64_t held = lock(holder).value();
  auto waiting = std::async([&] { return lock(waiter); });
  ASSERT_TRUE(has_waiters(holder, 1));
  members[leader_of(members)].close();
  EXPECT_EQ(code_of(release(holder, held)), Code::OK);
  EXPECT_EQ(code_of(waiting.get()), Code::OK);
}

TEST_F(LocksTest, AWaiterWhoseLeaseEndsGetsAnError) {
  auto members = cluster(1);
  TestNode waiter = connect(members[0]);
  ASSERT_TRUE(lock(members[0]));
  auto waiting = std::async([&] { return lock(waiter); });
  ASSERT_TRUE(has_waiters(members[0], 1));
  EXPECT_EQ(revoke(members[0], lease_of(waiter)), Code::OK);
  EXPECT_EQ(code_of(waiting.get()), code::FENCED);
}

TEST_F(LocksTest, AnAcquireThatIsInterruptedAtAnyTimeLeavesNoOrphan) {
  auto members = cluster(1);
  TestNode client = connect(members[0]);
  ASSERT_TRUE(lock(client, node::kCallTimeout, "keeps-the-lease-alive"));
  for (const bool contended : {false, true}) {
    const uint64_t held = contended ? lock(members[0]).value() : 0;
    for (DurationNs timeout = 10 * kMicrosecond; timeout < 20 * kMillisecond; timeout += timeout / 2) {
      if (const Result<uint64_t> won = lock(client, timeout)) EXPECT_TRUE(release(client, *won));
    }
    EXPECT_TRUE(release(members[0], held));
  }
  EXPECT_EQ(code_of(lock(members[0])), Code::OK);
}

TEST_F(LocksTest, TheLeaderEnforcesPermissions) {
  auto members = cluster(1);
  TestNode scoped = connect(members[0], {"coordinate:app/", "coordinate:web/", "daemon"});
  const auto send = [&](kv::Op op) {
    return code_of(
        scoped.write({.transaction = {.then = {std::move(op)}}, .keyspace = kv::Keyspace::system}));
  };
  EXPECT_EQ(code_of(lock(scoped)), Code::OK);
  EXPECT_EQ(send(to_op({Kind::lock, "other", codec::encode(LockRequest{})})), Code::PERMISSION_DENIED);
  EXPECT_EQ(send({.key = header_key("app/a")}), Code::PERMISSION_DENIED);
  EXPECT_EQ(revoke(scoped, lease_of(members[0])), Code::NOT_FOUND);
  EXPECT_EQ(revoke(scoped, lease_of(members[0]), ""), Code::NOT_FOUND);
  EXPECT_EQ(code_of(members[0].write({.transaction = {.then = {module::schema().extension().tick()}}})),
            Code::INVALID_ARGUMENT);
  scoped.close();  // which revokes its lease
  EXPECT_EQ(code_of(lock(members[0])), Code::OK);
}

}  // namespace
}  // namespace aspen::coord
