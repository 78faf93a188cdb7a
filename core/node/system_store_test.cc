#include "core/module/system_store.h"

#include "core/backup/backups.h"
#include "core/node/engine.h"
#include "core/node/test_hostile.h"
#include "core/node/verify.h"

namespace aspen::node {

class SystemStoreTest : public ClusterTest {
 protected:
  using Store = module::SystemStore;
  using Script = std::function<rt::Task<Result<>>(Store&, rt::Cx&)>;

  static Bytes key(BytesView name) { return module::system_key(module::Area::daemon_record, name); }
  static Code run(TestNode& node, const Script& script) {
    auto body = [&](const Target& to, rt::Cx& cx) { return script(to.engine.system_store(), cx); };
    const Result<> result = wait_for<void>([&](auto done) {
      node.node->enqueue("test", 3 * kCallTimeout, false,
                         std::make_unique<TypedOperation<void, decltype(body)>>(body, done));
    });
    return result ? Code::OK : result.error().code;
  }
  static rt::Task<Result<>> put(Store& store, rt::Cx& cx) {
    ASPEN_CO_CHECK(co_await store.write(cx, {.then = {{.key = key("app/k"), .value = "v"}}}));
    co_return Result<>();
  }
  static rt::Task<Result<>> find(Store& store, rt::Cx& cx) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key("app/k")}));
    if (!got.record) co_return fail(Code::NOT_FOUND, "absent");
    co_return Result<>();
  }
  static rt::Task<Result<>> watch(Store& store, rt::Cx& cx) {
    ASPEN_CO_CHECK(co_await store.watch(cx, key("app/"), key("app0"), 1));
    co_return Result<>();
  }
  static rt::Task<Result<>> use_everything(Store& store, rt::Cx& cx) {
    ASPEN_CO_TRY(const auto changes, co_await store.watch(cx, key("app/"), key("app0"), 0));
    ASPEN_CO_TRY(const kv::LeaseId lease, co_await store.grant(cx, 60 * kSecond));
    ASPEN_CO_TRY(const auto written,
                 co_await store.write(cx, {.then = {{.key = key("app/k"), .lease = lease}}}));
    ASPEN_CO_CHECK(co_await find(store, cx));
    ASPEN_CO_TRY(const auto range, co_await store.range(cx, {key("app/"), key("app0")}));
    EXPECT_EQ(range.entries.size(), 1U);
    ASPEN_CO_CHECK(co_await store.renew(cx, lease));
    ASPEN_CO_CHECK(co_await store.revoke(cx, lease));
    ASPEN_CO_TRY(const auto first, co_await changes->next(cx));
    ASPEN_CO_TRY(const auto second, co_await changes->next(cx));
    EXPECT_EQ(first.revision, written.revision);
    EXPECT_EQ(second.events.at(0).kind, kv::Event::Kind::erase);
    const auto renewed = co_await store.renew(cx, lease);
    EXPECT_TRUE(!renewed && renewed.error().code == Code::NOT_FOUND);
    co_return Result<>();
  }
};

namespace {

TEST_F(SystemStoreTest, AnEmbeddedNodeRaisesTheVersionOnFirstUse) {
  TestNode node = open(options(Mode::embedded, "a"));
  EXPECT_EQ(run(node, find), Code::NOT_FOUND);
  EXPECT_EQ(node.status()["cluster_version"], 1);
  EXPECT_EQ(run(node, use_everything), Code::OK);
  EXPECT_EQ(run(node, put), Code::OK);
  node.close();
  reopen(node);
  EXPECT_EQ(node.status()["cluster_version"], kv::kClusterVersionMax);
  EXPECT_EQ(run(node, find), Code::OK);
  EXPECT_TRUE(node.range({})->entries.empty());
}

TEST_F(SystemStoreTest, EveryKindOfNodeUsesItWhileAMemberIsDown) {
  auto nodes = cluster(3);
  nodes[0].close();
  for (const char* scope : {"", "app/"}) {
    nodes.push_back(open(options(Mode::client, "", *nodes[1].ticket({.scope = scope}))));
  }
  for (size_t i = 1; i < nodes.size(); ++i) EXPECT_EQ(run(nodes[i], use_everything), Code::OK) << i;
  TestNode other = open(options(Mode::client, "", *nodes[1].ticket({.scope = "web/"})));
  for (const auto script : {put, find, watch}) EXPECT_EQ(run(other, script), Code::PERMISSION_DENIED);
}

TEST_F(SystemStoreTest, ALeaseIsHiddenFromUsersAndExpiresAfterARestart) {
  TestNode node = open(options(Mode::embedded, "a"));
  kv::LeaseId lease = 0;
  auto attach = [&](Store& store, rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(lease, co_await store.grant(cx, 2 * kSecond));
    ASPEN_CO_CHECK(co_await store.write(cx, {.then = {{.key = key("app/k"), .lease = lease}}}));
    co_return Result<>();
  };
  ASSERT_EQ(run(node, attach), Code::OK);
  EXPECT_TRUE(node.leases({})->leases.empty());
  EXPECT_FALSE(node.keep_alive(lease));
  node.close();
  reopen(node);
  EXPECT_TRUE(eventually([&] { return run(node, find) == Code::NOT_FOUND; }));
}

TEST_F(SystemStoreTest, ItIsBackedUpVerifiedAndRestored) {
  TestNode node = open(options(Mode::embedded, "a"));
  ASSERT_EQ(run(node, put), Code::OK);
  ASSERT_TRUE(wait_for<BackupManifest>(
      [&](auto done) { node.node->backup({.dir = root_.path("backup")}, kCallTimeout, done); }));
  node.close();
  for (const auto& [dir, part] : {std::pair("a", "state"), std::pair("backup", "backup")}) {
    const auto report = nlohmann::json::parse(verify_directory(root_.path(dir), [] { return false; })->json);
    EXPECT_EQ(report["ok"], true);
    EXPECT_EQ(report[part]["keys"], 0);
    // The history's id and the backup's own audit entry are written in the background.
    EXPECT_TRUE(report[part]["system_keys"] >= 1 && report[part]["system_keys"] <= 3) << report;
  }
  NodeOptions restoring = options(Mode::embedded, "b");
  restoring.restore_from = root_.path("backup");
  TestNode restored = open(restoring);
  EXPECT_EQ(run(restored, find), Code::OK);
  EXPECT_EQ(run(restored, use_everything), Code::OK);
}

// A RawPeer offers version 1 of each subprotocol, like an old build.
class ClusterVersionTest : public HostileTest {
 protected:
  static Result<Bytes> join(RawPeer& peer) {
    return peer.request(
        {.kind = RequestKind::join, .body = encode(JoinRequest{.peer = 7, .address = "127.0.0.1:1"})});
  }
  Result<kv::WriteReply> system_write() { return node_.write({.keyspace = kv::Keyspace::system}); }
};

TEST_F(ClusterVersionTest, AnOldLearnerHoldsItBackAndIsNamed) {
  RawPeer old(ticket_, crypto::kRolesAll);
  ASSERT_TRUE(join(old));
  const auto refused = system_write();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::UNSUPPORTED);
  EXPECT_EQ(refused.error().applied, Applied::NO);
  const auto status = node_.status();
  EXPECT_EQ(status["cluster_version"], 1);
  const auto& learner = status["members"][0];  // sorted by peer number
  EXPECT_EQ(learner["version"], 1);
  const std::string id = learner["node_id"];
  EXPECT_TRUE(refused.error().message.contains(id)) << refused.error().message;

  ASSERT_TRUE(old.request(
      {.kind = RequestKind::remove_member, .body = encode(MemberRequest{.node = *NodeId::parse(id)})}));
  EXPECT_TRUE(system_write());
}

TEST_F(ClusterVersionTest, AnOldBuildIsOnlyAClientOnceItIsRaised) {
  ASSERT_TRUE(system_write());
  RawPeer old(ticket_, crypto::kRolesAll);
  const auto joined = join(old);
  ASSERT_FALSE(joined);
  EXPECT_EQ(joined.error().code, Code::UNSUPPORTED);
  const raft::Message heartbeat{.kind = raft::MessageKind::heartbeat, .from = 7, .to = 8, .term = 1};
  const auto closed = old.talk(kRaft, {raft::encode(kStoreGroup, heartbeat)}).closed;
  EXPECT_EQ(closed ? closed->code : Code::OK, Code::UNSUPPORTED);
  EXPECT_TRUE(old.request({.kind = RequestKind::get, .body = kv::encode(kv::GetRequest{"k"})}));
}

}  // namespace
}  // namespace aspen::node
