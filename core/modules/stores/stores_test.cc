#include "core/modules/stores/stores.h"

#include "core/backup/backups.h"
#include "core/modules/copies/copies.h"
#include "core/node/test_cluster.h"

namespace aspen::stores {
namespace {

using node::Mode;
using node::TestNode;

class StoresTest : public node::ClusterTest {
 protected:
  static Code create(TestNode& node, const std::string& name, uint32_t replicas = 0) {
    const Result<> made =
        node.with<Stores>([&](Stores& stores, rt::Cx& cx) { return stores.create(cx, name, replicas); });
    return made ? Code::OK : made.error().code;
  }
  static Result<> remove(TestNode& node, const std::string& name) {
    return node.with<Stores>([&](Stores& stores, rt::Cx& cx) { return stores.remove(cx, name); });
  }
  static TestNode in(TestNode& node, const std::string& name) { return {{}, {}, node.node->store(name)}; }
  static uint64_t replicas(TestNode& node) { return node.status()["modules"]["stores"]["replicas"]; }
};

TEST_F(StoresTest, EachHasItsOwnKeysAndRevisions) {
  TestNode node = open(options(Mode::embedded, "node"));
  TestNode orders = in(node, "orders"), users = in(node, "users");
  EXPECT_EQ(orders.put("k", "early").error().code, Code::NOT_FOUND);
  ASSERT_EQ(create(node, "orders"), Code::OK);
  ASSERT_EQ(create(node, "users"), Code::OK);
  EXPECT_EQ(create(node, "users"), Code::ALREADY_EXISTS);
  EXPECT_EQ(create(node, "two words"), Code::INVALID_ARGUMENT);
  EXPECT_EQ(create(node, "many", 8), Code::LIMIT_EXCEEDED);

  const uint64_t of_orders = orders.put("k", "order").value().revision;
  const uint64_t of_users = users.put("k", "user").value().revision;
  EXPECT_EQ(node.value("k"), "(absent)");
  EXPECT_EQ(orders.value("k"), "order");
  EXPECT_EQ(users.attach("leased", orders.grant(10 * kSecond)).error().code, Code::NOT_FOUND);
  const auto watch_from = [](TestNode& store, uint64_t revision) {
    const auto opened = node::wait_for<node::OpenWatches::Opened>([&](auto done) {
      store.node->open_watch({.start = "k", .end = "l", .first_revision = revision}, 1024, node::kCallTimeout,
                             std::move(done));
    });
    if (!opened) return opened.error().code;
    const auto batch =
        node::wait_for<node::WatchBatch>([&](auto done) { store.node->next(opened->id, std::move(done)); });
    return batch ? Code::OK : batch.error().code;
  };
  EXPECT_EQ(watch_from(orders, of_orders), Code::OK);
  EXPECT_EQ(watch_from(orders, of_users), Code::INVALID_ARGUMENT);
  EXPECT_EQ(watch_from(node, of_users), Code::INVALID_ARGUMENT);
  EXPECT_EQ(watch_from(users, of_orders), Code::COMPACTED);

  node.close();
  reopen(node);
  EXPECT_EQ(in(node, "users").value("k"), "user");
}

TEST_F(StoresTest, AHandleOfADeletedStoreIsRefused) {
  std::vector<TestNode> nodes = cluster(1);
  TestNode client = open(options(Mode::client, "", ticket_));
  ASSERT_EQ(create(client, "orders"), Code::OK);
  TestNode old = in(client, "orders");
  ASSERT_TRUE(old.put("k", "old"));
  ASSERT_TRUE(remove(nodes[0], "orders"));
  ASSERT_EQ(create(nodes[0], "orders"), Code::OK);
  ASSERT_TRUE(eventually([&] { return old.node->has_ended(); }));
  EXPECT_EQ(old.put("k", "late").error().code, Code::NOT_FOUND);
  EXPECT_EQ(in(client, "orders").value("k"), "(absent)");
  EXPECT_TRUE(eventually([&] { return !std::filesystem::exists(nodes[0].options.dir + "/stores/1"); }));
}

TEST_F(StoresTest, ATicketNeedsTheNameAndKeepsItsPrefixes) {
  std::vector<TestNode> nodes = cluster(1);
  ASSERT_EQ(create(nodes[0], "a/orders"), Code::OK);
  ASSERT_EQ(create(nodes[0], "b/orders"), Code::OK);
  const std::string ticket =
      nodes[0]
          .ticket({.allow = crypto::parse_allow(std::vector<std::string>{"kv-write:a/"}).value()})
          .value();
  TestNode team = open(options(Mode::client, "", ticket));
  EXPECT_TRUE(in(team, "a/orders").put("a/k", "v"));
  EXPECT_EQ(in(team, "a/orders").put("b/k", "v").error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(in(team, "b/orders").put("a/k", "v").error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(create(team, "a/more"), Code::PERMISSION_DENIED);
  EXPECT_EQ(remove(team, "a/orders").error().code, Code::PERMISSION_DENIED);
}

TEST_F(StoresTest, PartitionsKeepTheirCountInAnyOrderOfDeletion) {
  TestNode node = open(options(Mode::embedded, "node"));
  const auto opens = [&](uint32_t count, bool creates = false) {
    return node
        .with<Stores>(
            [&](Stores& all, rt::Cx& cx) { return all.check_partitions(cx, "p", count, creates, 0); })
        .has_value();
  };
  std::string order = "012";
  do {
    ASSERT_TRUE(opens(3, true));
    for (const char number : order) {
      ASSERT_TRUE(remove(node, std::string("p-") + number));
      for (uint32_t count = 1; count <= 3; ++count) EXPECT_FALSE(opens(count)) << order << ": " << number;
    }
  } while (std::ranges::next_permutation(order).found);

  ASSERT_TRUE(opens(2, true));
  ASSERT_EQ(create(node, "p-2"), Code::OK);
  ASSERT_TRUE(remove(node, "p-2"));
  EXPECT_TRUE(opens(2));
  ASSERT_TRUE(remove(node, "p-1"));
  ASSERT_EQ(create(node, "p-1"), Code::OK);
  EXPECT_TRUE(opens(2));
}

TEST_F(StoresTest, ItMovesOffARemovedMemberAndIsRestored) {
  std::vector<TestNode> nodes = cluster(3);
  TestNode client = open(options(Mode::client, "", ticket_));
  ASSERT_EQ(create(client, "orders"), Code::OK);
  TestNode orders = in(client, "orders");
  const uint64_t revision = orders.put("k", "kept").value().revision;

  nodes.push_back(open(options(Mode::join, "3", ticket_)));
  ASSERT_TRUE(node::wait_for<bool>([&](auto done) {
    client.node->remove_member(node::kStoreGroup, NodeId::parse(nodes[1].facts.id).value(), 50 * kSecond,
                               std::move(done));
  }));
  nodes[1].close();
  ASSERT_TRUE(eventually([&] { return replicas(nodes[3]) == 1; }));
  nodes[2].close();
  EXPECT_EQ(orders.value("k"), "kept");

  const std::string folder = root_.path("backup");
  const auto made = node::wait_for<node::BackupManifest>(
      [&](auto done) { client.node->backup({.dir = folder}, 50 * kSecond, std::move(done)); });
  ASSERT_TRUE(made) << made.error().to_string();
  node::NodeOptions again = options(Mode::embedded, "restored");
  again.restore_from = folder;
  TestNode restored = open(again);
  EXPECT_EQ(in(restored, "orders").value("k"), "kept");
  EXPECT_GT(in(restored, "orders").put("k", "new").value().revision, revision);
}

TEST_F(StoresTest, ADamagedReplicaIsCopiedAgain) {
  std::vector<TestNode> nodes = cluster(3);
  ASSERT_EQ(create(nodes[0], "orders"), Code::OK);
  ASSERT_TRUE(in(nodes[0], "orders").put("k", "kept"));
  ASSERT_TRUE(eventually([&] { return replicas(nodes[2]) == 1; }));
  nodes[2].close();
  std::filesystem::remove_all(nodes[2].options.dir + "/stores/1");
  reopen(nodes[2]);
  ASSERT_TRUE(eventually([&] { return replicas(nodes[2]) == 1; }));
  nodes[0].close();
  EXPECT_EQ(in(nodes[2], "orders").value("k"), "kept");
}

}  // namespace
}  // namespace aspen::stores
