// Running nodes that change their tickets, and the root key, over QUIC on loopback.
#include <gmock/gmock.h>

#include <mutex>

#include "core/crypto/root_key.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/revocation/revocations.h"
#include "core/node/test_cluster.h"

namespace aspen::revocation {
namespace {

class OwnTicketTest : public node::ClusterTest {
 protected:
  using Mode = node::Mode;
  using TestNode = node::TestNode;

  // Stands in for a ticket's file.
  class File {
   public:
    void write(std::string ticket) {
      const std::scoped_lock lock(mutex_);
      text_ = std::move(ticket);
      reads_ = 0;
    }
    std::string read() {
      const std::scoped_lock lock(mutex_);
      ++reads_;
      return text_;
    }
    // Whether a node has acted on what was written last.
    bool was_considered() const { return reads_ >= 2; }

   private:
    std::mutex mutex_;
    std::string text_;
    std::atomic<int> reads_ = 0;
  };

  TestNode open_with_file(Mode mode, const std::string& name, const std::string& ticket) {
    File& file = files_[name];
    file.write(ticket);
    node::NodeOptions made = options(mode, name, ticket);
    made.reread_ticket = [&file]() -> Result<std::string> { return file.read(); };
    return open(made);
  }
  // The error, or empty.
  static std::string revoke(TestNode& by, const std::string& target) {
    const Result<Entry> entry = by.with<Revocations, Entry>(
        [&](Revocations& all, rt::Cx& cx) { return all.revoke(cx, target); }, 3 * node::kCallTimeout);
    return entry ? "" : entry.error().message;
  }
  static int tickets_taken(TestNode& node) { return node.status()["modules"]["revocation"]["tickets_taken"]; }
  static node::TicketOptions of_client(DurationNs valid = 0, Bytes scope = "a") {
    node::TicketOptions wanted;
    wanted.valid = valid;
    wanted.scope = std::move(scope);
    return wanted;
  }

  std::map<std::string, File> files_;
};

TEST_F(OwnTicketTest, MembersTakeTheTicketsInTheirFilesWhenTheirsIsRevoked) {
  auto members = cluster(1);
  for (const char* name : {"b", "c"}) members.push_back(open_with_file(Mode::join, name, ticket_));
  EXPECT_THAT(revoke(members[0], ticket_), testing::HasSubstr("its file holds the same ticket"));

  const std::string child = members[1].ticket({.roles = crypto::kRolesAll}).value();
  const std::string brief = members[0].ticket({.valid = 3600 * kSecond, .roles = crypto::kRolesAll}).value();
  for (const auto& [ticket, words] : {std::pair(child, "made from the old one"), {brief, "ends too soon"}}) {
    for (const char* name : {"b", "c"}) files_[name].write(ticket);
    EXPECT_THAT(revoke(members[0], ticket_), testing::HasSubstr(words));
  }
  EXPECT_EQ(tickets_taken(members[1]), 0);

  for (const char* name : {"b", "c"}) files_[name].write(members[0].ticket().value());
  ASSERT_EQ(revoke(members[0], ticket_), "");
  for (TestNode& member : members) EXPECT_TRUE(member.put("k", "v"));
  EXPECT_EQ(tickets_taken(members[1]), 1);

  members[1].close();
  members[1].options.mode = Mode::found;
  members[1].options.ticket.clear();
  members[1].options.reread_ticket = nullptr;
  reopen(members[1]);
  EXPECT_TRUE(members[1].put("k", "v"));
}

TEST_F(OwnTicketTest, AClientChangesItsTicketOnlyWhenItMust) {
  auto members = cluster(1);
  const std::string first = members[0].ticket(of_client()).value();
  TestNode client = open_with_file(Mode::client, "client", first);
  const std::string second = members[0].ticket(of_client()).value();
  files_["client"].write(second);
  ASSERT_EQ(revoke(members[0], members[0].ticket().value()), "");
  EXPECT_EQ(tickets_taken(client), 0);
  ASSERT_EQ(revoke(members[0], first), "");
  EXPECT_TRUE(client.put("a", "v"));
  EXPECT_EQ(tickets_taken(client), 1);

  files_["client"].write(members[0].ticket(of_client(0, "ab")).value());
  ASSERT_EQ(revoke(members[0], second), "");
  const Result<> ended = client.with<Revocations>(std::mem_fn(&Revocations::await_revocation));
  EXPECT_EQ(ended.error().code, Code::PERMISSION_DENIED);
}

TEST_F(OwnTicketTest, ATicketThatLastsLongerIsTakenAndAnnounced) {
  auto members = cluster(1);
  const std::string first = members[0].ticket(of_client(3600 * kSecond)).value();
  TestNode client = open_with_file(Mode::client, "client", first);
  ASSERT_TRUE(client.with<mesh::Mesh>(std::mem_fn(&mesh::Mesh::sync)));
  files_["client"].write(first.substr(0, first.size() / 2));
  ASSERT_TRUE(eventually([&] { return files_["client"].was_considered(); }));
  EXPECT_EQ(tickets_taken(client), 0);

  files_["client"].write(members[0].ticket(of_client()).value());
  ASSERT_TRUE(eventually([&] { return tickets_taken(client) == 1; }));
  EXPECT_TRUE(client.put("a", "v"));
  const auto end_in_record = [&](mesh::Mesh& mesh, rt::Cx&) -> rt::Task<Result<WallNs>> {
    co_return mesh.peer(NodeId::parse(client.facts.id).value())->membership.not_after;
  };
  EXPECT_TRUE(eventually([&] { return members[0].with<mesh::Mesh, WallNs>(end_in_record).value() == 0; }));
}

TEST_F(OwnTicketTest, ASoleMemberWithASecretOutlivesItsTicket) {
  node::NodeOptions forming = options(Mode::join, "pod");
  forming.secret = Bytes(32, 's');
  forming.expect = 1;
  TestNode pod = open(forming);
  const std::string leaked = pod.ticket().value();
  TestNode application = open(options(Mode::client, "", pod.ticket(of_client()).value()));
  node::NodeOptions with_secret = options(Mode::client, "", leaked);
  with_secret.secret = forming.secret;
  TestNode admin = open(with_secret);
  ASSERT_EQ(revoke(admin, leaked), "");
  EXPECT_TRUE(pod.put("k", "v"));
  EXPECT_TRUE(application.put("a", "v"));
  EXPECT_FALSE(try_open(options(Mode::client, "", leaked)));
  EXPECT_TRUE(open(options(Mode::client, "", pod.ticket().value())).put("k", "v"));
}

TEST_F(OwnTicketTest, TheRootKeyMakesTicketsThatDependOnNoOther) {
  auto members = cluster(2);
  for (const auto& row : members[1].status()["members"].get<std::vector<nlohmann::json>>())
    EXPECT_EQ(row["root_key"], row["node_id"] == members[0].facts.id);
  members[0].close();
  node::NodeOptions with_key = options(Mode::client, "", ticket_);
  with_key.secret = crypto::format_root_key(
      node::DataDir::open(members[0].options.dir).value()->node().value().root_seed.value());
  reopen(members[0]);
  TestNode admin = open(with_key);
  EXPECT_EQ(crypto::parse_ticket(admin.ticket(of_client()).value(), 0).value().chain.size(), 1U);

  with_key.secret.pop_back();
  EXPECT_THAT(try_open(with_key).error().message, testing::HasSubstr("cut short"));
  with_key.secret = crypto::format_root_key({});
  EXPECT_THAT(try_open(with_key).error().message, testing::HasSubstr("the root key is of network"));
}

}  // namespace
}  // namespace aspen::revocation
