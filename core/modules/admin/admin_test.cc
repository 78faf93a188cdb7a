#include "core/modules/admin/admin.h"

#include <gmock/gmock.h>

#include "core/module/peer_table.h"
#include "core/module/steps/step.h"
#include "core/modules/admin/audit_log.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/modules/daemon/services.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::admin {
namespace {

using daemon::DaemonNode;
using daemon::outcome;
using module::Area;
using testing::ElementsAre;
using testing::HasSubstr;
using Texts = std::vector<std::string>;

class Administration : public node::ClusterTest {
 protected:
  DaemonNode join(node::TicketOptions limits = {}) {
    return DaemonNode(open(options(node::Mode::client, "", a_.ticket(std::move(limits)).value())));
  }
  static Result<ForcedAction> force(node::TestNode& on, const std::string& action,
                                    const std::string& target = "", const ForceOptions& given = {}) {
    return on.with<Admin, ForcedAction>(
        [&](Admin& admin, rt::Cx& cx) { return admin.force(cx, action, target, given); });
  }
  Request request(const std::string& action, ForceOptions given = {}) {
    given.dry_run = true;
    return parse_request(force(b_, action, "", given).value().request).value();
  }
  Texts sign(const Request& wanted, const std::vector<size_t>& signers) {
    Texts signatures;
    for (const size_t signer : signers)
      signatures.push_back(format_approval(approve(wanted, keys_.at(signer))));
    return signatures;
  }
  std::string submit(const Request& wanted, const Texts& signatures) {
    return outcome(b_.with<Admin, ForcedAction>([&](Admin& admin, rt::Cx& cx) {
      return admin.submit(cx, describe(wanted).request, signatures, false);
    }));
  }
  void require_two_of_three() {
    const Texts three = format_keys({keys_[0].id(), keys_[1].id(), keys_[2].id()});
    ASSERT_EQ(outcome(force(b_, "operators", "", {.required = 2, .keys = three})), "ok");
  }
  static Result<std::vector<Entry>> audit(node::TestNode& on) {
    return on.with<Admin, std::vector<Entry>>([](Admin& admin, rt::Cx& cx) { return admin.audit(cx); });
  }
  static Texts actions(node::TestNode& on) {
    Texts names;
    const std::vector<Entry> entries = audit(on).value();
    for (const Entry& entry : entries) names.push_back(entry.action);
    return names;
  }
  template <typename T, typename F>
  static Result<T> with_store(DaemonNode& on, F use) {
    return on.with<daemon::Daemons, T>(
        [&](daemon::Daemons& daemons, rt::Cx& cx) { return use(*daemons.services().node.store, cx); });
  }
  static std::string write(DaemonNode& on, const kv::Op& op) {
    return outcome(with_store<kv::WriteReply>(
        on, [&](module::SystemStore& store, rt::Cx& cx) { return store.write(cx, {.then = {op}}); }));
  }

  DaemonNode a_{open(options(node::Mode::found, "a"))};
  DaemonNode b_ = join();
  std::array<crypto::KeyPair, 4> keys_{crypto::KeyPair::generate(), crypto::KeyPair::generate(),
                                       crypto::KeyPair::generate(), crypto::KeyPair::generate()};
};

TEST_F(Administration, AProtectedPrefixTakesOnlyWritesThatItsLockFences) {
  using enum kv::Op::Kind;
  const auto protect = [](DaemonNode& on, const std::string& lock) {
    return outcome(
        on.with<Admin, void>([&](Admin& admin, rt::Cx& cx) { return admin.protect(cx, "copy/", lock); }));
  };
  const auto attempt = [&](std::vector<kv::Op> ops) {
    return outcome(a_.write({.transaction = {.then = std::move(ops)}}));
  };
  const auto fence = [](const char* lock) { return coord::to_op(coord::fence_step(lock, 1)); };
  const kv::Op write{.key = "copy/a", .value = "1"};
  DaemonNode team = join({.roles = crypto::kRoleClient, .scope = "copy/"});
  EXPECT_THAT(protect(team, "owner"), HasSubstr("PERMISSION_DENIED"));
  ASSERT_EQ(protect(b_, "owner"), "ok");
  ASSERT_EQ(protect(b_, "owner"), "ok");

  const kv::Op nested{.kind = transaction, .nested = {{.then = {fence("owner")}, .otherwise = {write}}}};
  for (const kv::Op& op : {write, nested, kv::Op{.kind = erase, .key = "copy/"},
                           kv::Op{.kind = erase_range, .range = {.start = "a", .end = "d"}},
                           kv::Op{.kind = erase_range, .range = {.start = "copy/a", .end = "copy/b"}}})
    EXPECT_THAT(attempt({op}), HasSubstr("read-only"));
  EXPECT_THAT(attempt({write, fence("other")}), HasSubstr("read-only"));
  EXPECT_THAT(attempt({write, fence("owner")}), HasSubstr("FENCED"));  // admitted, but nobody holds the lock
  EXPECT_EQ(attempt({{.key = "copy0"}, {.kind = erase_range, .range = {.start = "a", .end = "copy/"}}}),
            "ok");

  ASSERT_EQ(protect(b_, ""), "ok");
  EXPECT_EQ(attempt({write}), "ok");
  EXPECT_THAT(actions(b_), ElementsAre("protection-set", "protection-remove"));
}

TEST_F(Administration, AFreezeHoldsEverythingButAnEviction) {
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_THAT(outcome(force(b_, "evict", "d")), HasSubstr("no other running node"));
  b_.host();
  EXPECT_EQ(a_.call("x"), "1");
  EXPECT_THAT(force(b_, "freeze", "", {.dry_run = true}).value().daemons, ElementsAre("d"));
  EXPECT_THAT(force(b_, "evict", "d", {.dry_run = true}).value().effect, HasSubstr(b_.id().short_string()));
  EXPECT_EQ(a_.info().host, a_.id());
  EXPECT_EQ(outcome(force(b_, "freeze")), "ok");
  EXPECT_THAT(b_.spawn("e"), HasSubstr("frozen"));
  EXPECT_THAT(a_.migrate(b_), HasSubstr("frozen"));
  a_.program->hangs = daemon::WorkKind::snapshot;
  EXPECT_EQ(outcome(force(b_, "evict", "d")), "ok");
  EXPECT_EQ(a_.call("?"), "x");
  EXPECT_EQ(a_.info().host, b_.id());
  b_.unregister();
  EXPECT_TRUE(eventually([&] { return a_.call("?", "d", 300 * kMillisecond).contains("frozen"); }));
  EXPECT_EQ(outcome(force(b_, "thaw")), "ok");
  EXPECT_EQ(a_.call("?"), "x");
  EXPECT_THAT(actions(b_), ElementsAre("freeze", "evict", "thaw"));
}

TEST_F(Administration, AHungMigrationIsAborted) {
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  b_.host();
  EXPECT_EQ(a_.call("x"), "1");
  EXPECT_THAT(outcome(force(b_, "cutover", "d")), HasSubstr("has no migration"));
  b_.program->hangs = daemon::WorkKind::create;
  auto migrated = std::async(std::launch::async, [&] { return a_.migrate(b_); });
  ASSERT_TRUE(eventually([&] { return b_.program->objects == 1; }));
  EXPECT_THAT(force(b_, "cutover", "d", {.dry_run = true}).value().effect, HasSubstr(b_.id().short_string()));
  EXPECT_EQ(outcome(force(b_, "abort", "d")), "ok");
  EXPECT_THAT(migrated.get(), HasSubstr("UNAVAILABLE"));
  const uint64_t epoch = a_.info().epoch;
  EXPECT_EQ(outcome(force(b_, "restart", "d")), "ok");
  EXPECT_EQ(a_.call("?"), "x");
  EXPECT_GT(a_.info().epoch, epoch);
}

TEST_F(Administration, AStuckEventIsQuarantined) {
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(a_.call("a"), "1");
  EXPECT_THAT(outcome(force(b_, "quarantine", "d")), HasSubstr("is not stuck"));
  auto hanging = a_.begin_call("hang");
  EXPECT_EQ(a_.send("b"), "ok");
  ASSERT_TRUE(eventually([&] { return a_.info().phase == "stuck"; }));
  const Request prepared =
      parse_request(force(b_, "quarantine", "d", {.dry_run = true}).value().request).value();
  EXPECT_THAT(force(b_, "quarantine", "d").value().effect, HasSubstr("without its event 2"));
  EXPECT_THAT(outcome(hanging.get()), HasSubstr("an operator set it aside"));
  EXPECT_EQ(a_.call("?"), "ab");
  EXPECT_EQ(a_.quarantined().at(0).data, "hang");
  EXPECT_EQ(a_.send("hang"), "ok");
  ASSERT_TRUE(eventually([&] { return a_.info().phase == "stuck"; }));
  EXPECT_THAT(submit(prepared, {}), HasSubstr("no longer stuck in event 2"));
}

TEST_F(Administration, AnEventThatHadFinishedIsNotQuarantined) {
  a_.version = 1;
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_EQ(a_.call("a"), "1");
  a_.program->hangs = daemon::WorkKind::process;
  EXPECT_EQ(outcome(force(b_, "restart", "d")), "ok");
  ASSERT_TRUE(eventually([&] { return a_.info().phase == "stuck"; }));
  EXPECT_THAT(outcome(force(b_, "quarantine", "d")), HasSubstr("in the replay of event 1"));
}

TEST_F(Administration, APreparedRequestIsForOneDaemon) {
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  Request prepared = parse_request(force(b_, "restart", "d", {.dry_run = true}).value().request).value();
  EXPECT_EQ(life_of(prepared), a_.info().life);
  ASSERT_EQ(a_.stop(), "ok");
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_THAT(submit(prepared, {}), HasSubstr("deleted and made again"));
  prepared.nonce = Bytes(kNonceBytes, 'r');  // as an earlier release makes it
  EXPECT_EQ(submit(prepared, {}), "ok");
}

TEST_F(Administration, AcceptNeedsADifferenceAndSignatures) {
  a_.host();
  ASSERT_EQ(a_.spawn(), "ok");
  EXPECT_THAT(outcome(force(b_, "accept", "d")), HasSubstr("INVALID_ARGUMENT"));
  EXPECT_THAT(outcome(force(b_, "accept", "absent")), HasSubstr("NOT_FOUND"));
  require_two_of_three();
  EXPECT_THAT(outcome(force(b_, "accept", "d")), HasSubstr("signatures of 2 of the 3"));
  EXPECT_THAT(actions(b_), ElementsAre("operators"));
}

TEST_F(Administration, SignaturesAllowOneRequestOnce) {
  require_two_of_three();
  EXPECT_THAT(outcome(force(a_, "freeze")), HasSubstr("signatures of 2 of the 3"));
  const Request freeze = request("freeze");
  EXPECT_THAT(submit(freeze, sign(freeze, {0, 0})), HasSubstr("and has 1"));
  EXPECT_THAT(submit(freeze, sign(freeze, {0, 3})), HasSubstr("is not an operator"));
  const Texts signatures = sign(freeze, {0, 2});
  std::vector<Request> altered(3, freeze);
  altered[0].duration += 1;
  altered[1].expires += 1;
  altered[2].nonce[0] ^= 1;
  for (const Request& other : altered) EXPECT_THAT(submit(other, signatures), HasSubstr("another request"));
  Request other = freeze;
  other.network = b_.id();
  EXPECT_THAT(submit(other, sign(other, {0, 1})), HasSubstr("is for network"));
  other = freeze;
  other.expires -= 2 * kLifetimeDefault;
  EXPECT_THAT(submit(other, sign(other, {0, 1})), HasSubstr("expired"));

  EXPECT_EQ(submit(freeze, signatures), "ok");
  a_.close();
  reopen(a_);
  EXPECT_THAT(submit(freeze, signatures), HasSubstr("ALREADY_EXISTS"));
  const Entry last = audit(b_).value().back();
  EXPECT_EQ(last.by, b_.id());
  EXPECT_EQ(last.signers, format_keys({keys_[0].id(), keys_[2].id()}));

  EXPECT_THAT(outcome(force(a_, "operators")), HasSubstr("PERMISSION_DENIED"));
  const Request lift = request("operators");
  EXPECT_EQ(submit(lift, sign(lift, {1, 2})), "ok");
  EXPECT_EQ(outcome(force(b_, "thaw")), "ok");
  EXPECT_THAT(actions(b_), ElementsAre("operators", "freeze", "operators", "thaw"));
}

TEST_F(Administration, MembersRefuseWritesThatSkipTheChecks) {
  ASSERT_EQ(outcome(force(b_, "freeze")), "ok");
  const auto denied = HasSubstr("PERMISSION_DENIED");
  for (const Area area : {Area::audit, Area::admin, Area::placement}) {
    const daemon::Span all = daemon::Span::prefix(area, {});
    const kv::Op erase{.kind = kv::Op::Kind::erase_range, .range = {all.start, all.end}};
    EXPECT_THAT(write(b_, {.key = module::system_key(area, daemon::kFreezeKey)}), denied);
    EXPECT_THAT(write(b_, erase), denied);
    EXPECT_THAT(write(b_, {.kind = kv::Op::Kind::transaction, .nested = {{.otherwise = {erase}}}}), denied);
  }
  const auto revoke = [](module::SystemStore& store, rt::Cx& cx) -> rt::Task<Result<>> {
    const Bytes key = module::system_key(Area::placement, daemon::kFreezeKey);
    ASPEN_CO_TRY(const kv::GetReply row, co_await store.get(cx, {key}));
    co_return co_await store.revoke(cx, row.record->lease);
  };
  EXPECT_THAT(outcome(with_store<void>(b_, revoke)), denied);
  const auto forge = [&](daemon::Daemons& daemons, rt::Cx& cx) {
    return module::exchange(cx, *daemons.services().node.peers.find(a_.id()), module::kAdmin,
                            codec::encode(Note{{"evict"}}), kRequestTime);
  };
  const Bytes reply = b_.with<daemon::Daemons, Bytes>(forge).value();
  EXPECT_THAT(codec::decode<Outcome>(reply, "reply").value().error.value().to_string(), denied);

  DaemonNode limited = join({.roles = crypto::kRoleClient, .scope = "app/"});
  EXPECT_THAT(outcome(force(limited, "thaw")), denied);
  EXPECT_THAT(outcome(audit(limited)), denied);
  DaemonNode plain = join({.roles = crypto::kRoleClient});
  EXPECT_THAT(outcome(force(plain, "operators", "", {.required = 1, .keys = {format_key(keys_[0].id())}})),
              denied);
  EXPECT_THAT(actions(b_), ElementsAre("freeze"));
}

TEST_F(Administration, ARetryOfACallSucceedsWithoutASecondEntry) {
  const Force call{.request = request("thaw"), .call = 7};
  const auto send = [&](daemon::Daemons& daemons, rt::Cx& cx) {
    return module::exchange(cx, *daemons.services().node.peers.find(a_.id()), module::kAdmin,
                            codec::encode(call), kRequestTime);
  };
  for (int attempt = 0; attempt < 2; ++attempt) {
    const Bytes reply = b_.with<daemon::Daemons, Bytes>(send).value();
    EXPECT_FALSE(codec::decode<Outcome>(reply, "reply").value().error);
  }
  EXPECT_THAT(actions(b_), ElementsAre("thaw"));
}

TEST_F(Administration, ASoleMemberHoldsEntriesUntilTheVersionRises) {
  ASSERT_TRUE(b_.run({.kind = kv::Command::Kind::quota_set, .prefix = "\xff", .keys_max = 5}));
  EXPECT_EQ(a_.status()["cluster_version"], 1);
  const std::vector<Entry> entries = audit(b_).value();
  ASSERT_EQ(entries.size(), 1U);
  EXPECT_EQ(entries[0].target, "0xff");
}

TEST_F(Administration, LongAFloodDisplacesOnlyItsOwnEntriesAndAllowsNoReplay) {
  ASSERT_EQ(outcome(force(b_, "freeze")), "ok");
  const Request first = request("thaw");
  ASSERT_EQ(submit(first, {}), "ok");
  for (uint32_t i = 0; i < kReceiptsMax + 5; ++i) ASSERT_EQ(outcome(force(a_, "thaw")), "ok");
  EXPECT_THAT(submit(first, {}), HasSubstr("LIMIT_EXCEEDED"));
  const std::vector<Entry> entries = audit(b_).value();
  ASSERT_EQ(entries.size(), 1 + kEntriesPerActionMax);
  EXPECT_EQ(entries[0].action, "freeze");
  EXPECT_EQ(entries[1].by, a_.id());
}

// Two receipts, pages of one row, and a lost reply on demand. The hooks outlive the nodes.
struct RareAdminPaths {
  RareAdminPaths() {
    shrink_hook = [](const char* site) { return std::string_view(site) == "admin-receipts"; };
    buggify_hook = [](const char* site) {
      if (std::string_view(site) == "admin-reply-lost") return loses_reply.exchange(false);
      return std::string_view(site) == "kv-range-one-entry";
    };
  }
  ~RareAdminPaths() { shrink_hook = buggify_hook = nullptr; }
  static inline std::atomic<bool> loses_reply = false;
};

class FewReceipts : protected RareAdminPaths, public Administration {};

TEST_F(FewReceipts, AShortPageDoesNotHideTheLimit) {
  const Request first = request("thaw");
  ASSERT_EQ(submit(first, {}), "ok");
  for (int i = 0; i < 3; ++i) ASSERT_EQ(outcome(force(a_, "thaw")), "ok");
  EXPECT_THAT(submit(first, {}), HasSubstr("LIMIT_EXCEEDED"));
}

TEST_F(FewReceipts, ARefusalAfterALostReplyLeavesTheOutcomeOpen) {
  require_two_of_three();
  ASSERT_TRUE(audit(a_));
  EXPECT_EQ(force(b_, "thaw").error().applied, Applied::NO);
  loses_reply = true;
  EXPECT_EQ(force(b_, "thaw").error().applied, Applied::MAYBE);
}

}  // namespace
}  // namespace aspen::admin
