// core/lab/workloads/store_pin_load.h has crashes and the sweep.
#include <random>

#include "core/crypto/store_name.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/stores/stores.h"
#include "core/node/test_cluster.h"

namespace aspen::stores {
namespace {

using node::Mode;
using node::TestNode;
using Names = std::set<std::string>;

class StorePinsTest : public node::ClusterTest {
 protected:
  StorePinsTest() { create("orders"); }

  void create(const std::string& name) {
    EXPECT_TRUE(admin().with<Stores>([&](Stores& all, rt::Cx& cx) { return all.create(cx, name, 0); }));
  }
  TestNode& admin() { return nodes_[0]; }
  static TestNode in(TestNode& node, const std::string& name) { return {{}, {}, node.node->store(name)}; }
  TestNode holder(const std::vector<std::string>& allow) {
    return open(
        options(Mode::client, "", admin().ticket({.allow = crypto::parse_allow(allow).value()}).value()));
  }
  static std::string put_blob(TestNode& node, const Bytes& data, const std::string& pin) {
    const auto put = [&](blob::Blobs& blobs, rt::Cx& cx) { return blobs.put(cx, data, {.pin = pin}); };
    return node.with<blob::Blobs, blob::Info>(put).value().digest;
  }
  Names pins_of(const std::string& digest) {
    const auto stat = [&](blob::Blobs& blobs, rt::Cx& cx) { return blobs.stat(cx, digest); };
    const blob::Info info = admin().with<blob::Blobs, blob::Info>(stat).value();
    return {info.pins.begin(), info.pins.end()};
  }
  static kv::Op pin(const std::string& digest, const std::string& name, bool remove = false) {
    return blob::pin_op(digest, {.pin = name, .remove = remove}).value();
  }
  static Code apply(TestNode store, std::vector<kv::Op> ops) {
    const Result<kv::WriteReply> reply = store.write({.transaction = {.then = std::move(ops)}});
    return reply ? Code::OK : reply.error().code;
  }

  std::vector<TestNode> nodes_ = cluster(1);
};

TEST_F(StorePinsTest, RandomTransactionsPinAsInTheDefaultStore) {
  std::mt19937 random(testing::UnitTest::GetInstance()->random_seed());
  std::vector<std::string> digests;
  for (const char* data : {"a", "b", "c"}) digests.push_back(put_blob(admin(), data, "base"));
  const auto key = [&] { return std::to_string(random() % 3); };
  const auto make = [&](auto& self, int depth) -> kv::Transaction {
    kv::Transaction made{.compares = {kv::key_absent(key())}};
    for (std::vector<kv::Op>* branch : {&made.then, &made.otherwise}) {
      for (size_t count = random() % 5; count > 0; --count) {
        const size_t choice = random() % (depth < 2 ? 5 : 4);
        if (choice < 2) branch->push_back(pin(digests[random() % 3], key(), choice == 1));
        if (choice == 2) branch->push_back({.key = key()});
        if (choice == 3) branch->push_back({.kind = kv::Op::Kind::erase, .key = key()});
        if (choice == 4)
          branch->push_back({.kind = kv::Op::Kind::transaction, .nested = {self(self, depth + 1)}});
      }
    }
    return made;
  };
  TestNode orders = in(admin(), "orders");
  for (int round = 0; round < 60; ++round) {
    const kv::Command command{.transaction = make(make, 0)};
    // First, because it is refused if it removes a pin that only the default store has.
    const bool succeeded = orders.write(command).value().succeeded;
    ASSERT_EQ(admin().write(command).value().succeeded, succeeded);
    for (const std::string& digest : digests) {
      Names wanted;
      const Names found = pins_of(digest);
      for (const std::string& name : found) {
        if (!name.contains('@')) wanted.insert({name, name == "base" ? name : name + "@store=orders"});
      }
      ASSERT_EQ(found, wanted) << "round " << round;
    }
  }
}

TEST_F(StorePinsTest, ARefusedPinFailsOnlyItsBranch) {
  const std::string digest = put_blob(admin(), "a", "base"), missing(blob::kDigestSize, '0');
  EXPECT_EQ(apply(in(admin(), "orders"), {{.key = "k"}, pin(digest, "p"), pin(missing, "p")}),
            Code::NOT_FOUND);
  EXPECT_EQ(apply(in(admin(), "orders"), {pin(digest, "p@store=users")}), Code::INVALID_ARGUMENT);
  EXPECT_EQ(apply(in(admin(), "orders"), {pin(digest, "p@hold=0123456789abcdef")}), Code::INVALID_ARGUMENT);
  EXPECT_EQ(apply(in(admin(), "orders"), {pin(digest, std::string(230, 'p'))}), Code::LIMIT_EXCEEDED);
  EXPECT_EQ(apply(in(admin(), "orders"), {pin(digest, "p"), pin(digest, "base", true)}),
            Code::INVALID_ARGUMENT);
  EXPECT_EQ(in(admin(), "orders").value("k"), "(absent)");
  EXPECT_EQ(pins_of(digest), Names{"base"});
  const kv::Transaction unless{.compares = {kv::key_present("k")}, .then = {pin(missing, "p")}};
  EXPECT_FALSE(in(admin(), "orders").write({.transaction = unless}).value().succeeded);
}

TEST_F(StorePinsTest, AFullTransactionIsForwardedWhole) {
  const std::string digest = put_blob(admin(), "a", "base");
  std::vector<kv::Op> ops;
  for (size_t i = 0; i < blob::kPinStepsMax; ++i) ops.push_back(pin(digest, std::to_string(i)));
  ASSERT_EQ(apply(in(admin(), "orders"), ops), Code::OK);
  EXPECT_TRUE(eventually([&] { return pins_of(digest).contains("255@store=orders"); }));
  EXPECT_EQ(pins_of(digest).size(), blob::kPinStepsMax + 1);
}

TEST_F(StorePinsTest, APinGivesNoBlobThatTheTicketMayNotRead) {
  create("users");
  TestNode team = holder({"kv-write:orders", "blob-write:a/", "blob-read:a/"});
  TestNode confined = holder({"blob-write:a/@store=orders", "blob-read:a/@store=orders"});
  const std::string of_users = put_blob(admin(), "1", "a/x@store=users"),
                    plain = put_blob(admin(), "2", "a/x");
  EXPECT_EQ(apply(in(team, "orders"), {pin(of_users, "a/x")}), Code::PERMISSION_DENIED);
  EXPECT_EQ(apply(in(team, ""), {pin(of_users, "a/x")}), Code::PERMISSION_DENIED);
  EXPECT_EQ(apply(in(team, ""), {pin(of_users, "a/x@store=users", true)}), Code::PERMISSION_DENIED);
  EXPECT_EQ(apply(in(confined, "orders"), {pin(plain, "a/x")}), Code::PERMISSION_DENIED);
  EXPECT_EQ(apply(in(team, "orders"), {pin(plain, "b/x")}), Code::PERMISSION_DENIED);
  EXPECT_EQ(apply(in(team, "orders"), {pin(plain, "a/y")}), Code::OK);
  EXPECT_EQ(apply(in(confined, "orders"), {pin(plain, "a/z")}), Code::OK);

  TestNode writer = holder({"kv-write:w/@store=orders", "blob-write:w/"});
  EXPECT_EQ(apply(in(writer, "orders"), {pin(put_blob(writer, "3", "w/x"), "w/x")}), Code::OK);

  // Without the hold, a commit pins nothing.
  kv::Op forged = pin(of_users, "a/x");
  forged.value = codec::encode(blob::DeferredPin{.pin = "a/x@store=orders", .held_at = 1});
  EXPECT_EQ(apply(in(team, ""), {forged}), Code::INVALID_ARGUMENT);
  EXPECT_EQ(apply(in(team, "orders"), {forged}), Code::OK);
  EXPECT_EQ(apply(in(team, "orders"), {pin(plain, "a/y", true)}), Code::OK);
  EXPECT_EQ(pins_of(of_users), Names{"a/x@store=users"});
  forged.value = codec::encode(blob::SettledPin{.pin = "a/x@store=orders"});
  EXPECT_EQ(apply(in(team, ""), {forged}), Code::PERMISSION_DENIED);
}

TEST_F(StorePinsTest, AStoreThatIsMadeWhileAMemberIsDownPins) {
  for (const char* name : {"1", "2"}) nodes_.push_back(open(options(Mode::join, name, ticket_)));
  ASSERT_TRUE(eventually(
      [&] { return nodes_[1].status()["role"] == "follower" && nodes_[2].status()["role"] == "follower"; }));
  const std::string digest = put_blob(admin(), "a", "base");
  nodes_[2].close();
  create("late");
  EXPECT_EQ(apply(in(admin(), "late"), {pin(digest, "p")}), Code::OK);
}

TEST_F(StorePinsTest, ADeletedStoreLeavesNoPinOrLogToItsSuccessor) {
  create("users");
  const std::string digest = put_blob(admin(), "a", "direct@store=orders");
  ASSERT_EQ(apply(in(admin(), "orders"), {pin(digest, "p")}), Code::OK);
  ASSERT_EQ(apply(in(admin(), "users"), {pin(digest, "p")}), Code::OK);
  using eventlog::EventLogs;
  for (const char* name : {"log", "log@store=orders", "log@store=users"}) {
    const auto configure = [&](EventLogs& logs, rt::Cx& cx) { return logs.configure(cx, name, {}); };
    ASSERT_TRUE((admin().with<EventLogs, eventlog::Info>(configure)));
  }
  ASSERT_TRUE(admin().with<Stores>([](Stores& all, rt::Cx& cx) { return all.remove(cx, "orders"); }));
  create("orders");
  const auto logs = admin().with<EventLogs, std::vector<eventlog::Info>>(
      [](EventLogs& all, rt::Cx& cx) { return all.list(cx, ""); });
  ASSERT_EQ(logs.value().size(), 2u);
  EXPECT_EQ(logs->back().name, "log@store=users");
  EXPECT_EQ(pins_of(digest), Names{"p@store=users"});
  ASSERT_EQ(apply(in(admin(), "orders"), {pin(digest, "q")}), Code::OK);
  EXPECT_EQ(pins_of(digest), (Names{"p@store=users", "q@store=orders"}));
}

}  // namespace
}  // namespace aspen::stores
