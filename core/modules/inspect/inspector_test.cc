#include "core/modules/inspect/inspector.h"

#include <gmock/gmock.h>

#include "core/modules/inspect/own_listing.h"
#include "core/node/test_cluster.h"

namespace aspen::inspect {
namespace {

using node::TestNode;
using testing::HasSubstr;

class InspectorTest : public node::ClusterTest {
 protected:
  ~InspectorTest() override { node::Submitter::here().lifetime = nullptr; }

  static std::string ticket(TestNode& from, const std::vector<std::string>& allow) {
    return from.ticket({.allow = crypto::parse_allow(allow).value()}).value();
  }
  TestNode client(const std::string& ticket) { return open(options(node::Mode::client, "", ticket)); }
  // Leaves a wait for a change of the key pending.
  static std::future<Code> await_key(TestNode& at, const Bytes& key) {
    const auto watch = node::wait_for<node::OpenWatches::Opened>([&](auto done) {
      at.node->open_watch({.start = key, .end = key + '\0'}, 1U << 20U, node::kCallTimeout, std::move(done));
    });
    std::promise<Code> ended;
    std::future<Code> code = ended.get_future();
    at.node->next(
        watch.value().id,
        [ended = std::move(ended)](Result<node::WatchBatch> batch) mutable {
          ended.set_value(batch.error().code);
        },
        key);
    return code;
  }
  static Result<std::vector<Row>> inspect(TestNode& from, const TestNode& of, bool engine = false) {
    return from.with<Inspector, std::vector<Row>>([&](Inspector& inspector, rt::Cx& cx) {
      return inspector.inspect(cx, of.facts.id.substr(0, 8), engine);
    });
  }
  static std::string first_object(TestNode& from, const TestNode& of) {
    const Result<std::vector<Row>> rows = inspect(from, of);
    return rows ? rows->at(0).object : "refused";
  }
};

TEST_F(InspectorTest, ANodeAnswersItsTeamAndAdminsAndShowsOnlyReadableKeys) {
  std::vector<TestNode> members = cluster(1);
  TestNode parent = client(ticket(members[0], {"kv-read:a/", "invite:a/"}));
  TestNode watched = client(ticket(parent, {"kv-read:a/b", "invite:a/b"}));
  const std::future<Code> pending = await_key(watched, "a/b\x1b");
  const std::map<std::string, std::string> sees = {{ticket_, "a/b\\x1b"},
                                                   {parent.options.ticket, "a/b\\x1b"},
                                                   {watched.options.ticket, "a/b\\x1b"},
                                                   {ticket(members[0], {"admin"}), ""},
                                                   {ticket(watched, {"kv-read:a/bc"}), "refused"},
                                                   {ticket(members[0], {"kv-read:a/"}), "refused"}};
  for (const bool in_mesh : {false, true}) {
    if (in_mesh) EXPECT_EQ(inspect(watched, members[0]).error().code, Code::PERMISSION_DENIED);
    for (const auto& [own, expected] : sees) {
      TestNode reader = client(own);
      EXPECT_EQ(first_object(reader, watched), expected) << in_mesh;
    }
  }
}

TEST_F(InspectorTest, ListsOperationsAndTheEngineWithoutAQuorum) {
  std::vector<TestNode> members = cluster(2);
  TestNode writer = client(ticket_);
  ASSERT_TRUE(writer.put("k", "v"));
  members[1].close();
  writer.node->write({.transaction = {.then = {{.key = "key", .value = "payload"}}}}, 600 * kSecond,
                     [](const auto&) {});
  Result<std::vector<Row>> rows;
  ASSERT_TRUE(eventually([&] { return (rows = inspect(members[0], writer)).has_value(); }));
  EXPECT_EQ(rows->at(0).name + " " + rows->at(0).object, "kv_write key");
  EXPECT_EQ(rows->at(0).age + rows->at(0).time_left, 600 * kSecond);

  const std::vector<Row> tree = inspect(members[0], writer, true).value();
  const auto task = std::ranges::find(tree, "write", &Row::name);
  ASSERT_NE(task, tree.end());
  EXPECT_EQ(tree.at(task->parent - 1).name, "operations");
}

TEST_F(InspectorTest, OperationsEndWithTheirLifetime) {
  TestNode at = open(options(node::Mode::embedded, "0"));
  const kv::LeaseId lease = at.grant(60 * kSecond);
  std::shared_ptr<node::Lifetime>& lifetime = node::Submitter::here().lifetime;
  lifetime = std::make_shared<node::Lifetime>(rt::system_env(), 600 * kSecond);
  std::future<Code> pending = await_key(at, "k");
  EXPECT_GT(inspect(at, at).value().at(0).time_left, 0);
  lifetime->end();
  EXPECT_THAT(at.put("other", "v").error().message, HasSubstr("has ended"));
  EXPECT_TRUE(at.revoke(lease));
  ASSERT_EQ(pending.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  EXPECT_EQ(pending.get(), Code::CANCELLED);

  lifetime = std::make_shared<node::Lifetime>(rt::system_env(), 1);
  EXPECT_EQ(at.put("other", "v").error().code, Code::DEADLINE_EXCEEDED);
}

TEST(OwnListing, KeepsTheOldestWithinItsLimitsAndSaysSo) {
  for (const size_t name_bytes : {size_t{1}, kTextBytesMax}) {
    module::Activities all;
    for (TimeNs since = 5000; since > 0; --since)
      all.push_back({.object = std::string(name_bytes, 'x'), .since = since});
    const Listing listing{.entries = to_entries(all, 5001, 0)};
    EXPECT_EQ(listing.entries.front().age, 5000);
    EXPECT_THAT(listing.entries.back().awaits, HasSubstr("only the first"));
    EXPECT_LT(codec::encode(listing).size(), 2 * kListingBytesMax);
    EXPECT_TRUE(codec::decode<Listing>(codec::encode(listing), "listing"));
  }
}

}  // namespace
}  // namespace aspen::inspect
