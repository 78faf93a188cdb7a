// Revocation on whole nodes, over QUIC on loopback.
#include "core/modules/revocation/revocations.h"

#include "core/node/test_cluster.h"

namespace aspen::revocation {
namespace {

using node::Mode;
using node::TestNode;

class RevocationTest : public node::ClusterTest {
 protected:
  TestNode client(const std::string& ticket) { return open(options(Mode::client, "", ticket)); }
  static Result<Entry> revoke(TestNode& by, const std::string& target) {
    return by.with<Revocations, Entry>([&](Revocations& all, rt::Cx& cx) { return all.revoke(cx, target); });
  }
  static Result<bool> remove(TestNode& by, const TestNode& member) {
    return node::wait_for<bool>([&](auto done) {
      by.node->remove_member(node::kStoreGroup, *NodeId::parse(member.facts.id), node::kCallTimeout,
                             std::move(done));
    });
  }
  static testing::AssertionResult fails(const auto& result, Code code, const char* words) {
    if (result) return testing::AssertionFailure() << "it succeeded";
    return testing::AssertionResult(result.error().code == code && result.error().message.contains(words))
           << result.error().to_string();
  }
  static testing::AssertionResult revoked(const auto& result) {
    return fails(result, Code::PERMISSION_DENIED, "was revoked");
  }
};

TEST_F(RevocationTest, ATicketTakesItsDescendantsAndANodeOnlyItself) {
  auto members = cluster(1);
  const std::string ticket = members[0].ticket({.scope = "a"}).value();
  TestNode first = client(ticket), second = client(ticket), bystander = client(ticket_);
  const std::string child = first.ticket({.scope = "ab"}).value();
  TestNode third = client(child);
  EXPECT_TRUE(fails(revoke(first, child), Code::PERMISSION_DENIED, "admin"));
  EXPECT_TRUE(fails(revoke(bystander, ticket_), Code::INVALID_ARGUMENT, "last admin"));
  ASSERT_TRUE(revoke(bystander, first.facts.id));
  EXPECT_TRUE(revoked(first.put("a", "")));
  EXPECT_TRUE(second.put("a", ""));
  const Entry entry = revoke(bystander, ticket).value();
  EXPECT_TRUE(revoked(second.get("a")));
  EXPECT_TRUE(revoked(third.get("ab")));
  EXPECT_TRUE(revoked(try_open(options(Mode::client, "", child))));
  EXPECT_EQ(revoke(members[0], entry.id).value().time_unix_ms, entry.time_unix_ms);
  EXPECT_EQ(client(ticket_).status()["modules"]["revocation"]["revoked"], 2);
}

TEST_F(RevocationTest, MembersMoveToAnotherTicketBeforeTheirsIsRevoked) {
  auto members = cluster(3);
  EXPECT_TRUE(fails(revoke(members[0], ticket_), Code::INVALID_ARGUMENT, "1 of 3 voters"));
  const std::string fresh = members[0].ticket().value();
  const auto move = [&](TestNode& member) {
    member.close();
    member.options.ticket = fresh;
    reopen(member);
    EXPECT_TRUE(member.put("k", "v"));
  };
  move(members[1]);
  ASSERT_TRUE(revoke(members[0], ticket_));
  EXPECT_TRUE(eventually([&] { return members[2].status()["trouble"].dump().contains("was revoked"); }));
  EXPECT_TRUE(revoked(members[2].put("k", "v")));
  EXPECT_TRUE(fails(revoke(members[0], members[1].facts.id), Code::INVALID_ARGUMENT, "no quorum"));
  move(members[2]);
}

TEST_F(RevocationTest, TheLeaderCanBeRevokedButNotByAClientsTicket) {
  auto members = cluster(3);
  TestNode admin = client(ticket_), plain = client(admin.ticket({.roles = crypto::kRoleClient}).value());
  TestNode& leader = members[leader_of(members)];
  EXPECT_EQ(revoke(plain, leader.facts.id).error().code, Code::PERMISSION_DENIED);
  const node::TicketOptions explicitly{.allow =
                                           crypto::parse_allow(std::vector<std::string>{"admin"}).value()};
  TestNode named = client(admin.ticket(explicitly).value()),
           self_made = client(plain.ticket(explicitly).value());
  EXPECT_EQ(revoke(named, leader.facts.id).error().code, Code::PERMISSION_DENIED);
  EXPECT_TRUE(fails(revoke(plain, named.facts.id), Code::PERMISSION_DENIED, "--allow admin"));
  EXPECT_TRUE(fails(revoke(self_made, named.facts.id), Code::PERMISSION_DENIED, "--allow admin"));
  EXPECT_TRUE(revoke(named, self_made.facts.id));
  ASSERT_TRUE(revoke(admin, leader.facts.id));
  EXPECT_TRUE(plain.put("k", "v"));
  EXPECT_TRUE(revoked(leader.put("k", "v")));
}

TEST_F(RevocationTest, ARemovedMemberNeitherRemovesNorRevokes) {
  auto members = cluster(3);
  ASSERT_TRUE(remove(members[0], members[2]));
  ASSERT_TRUE(eventually([&] { return members[2].status()["role"] == "removed"; }));
  EXPECT_TRUE(fails(remove(members[2], members[1]), Code::PERMISSION_DENIED, "removed member"));
  EXPECT_TRUE(fails(revoke(members[2], members[1].facts.id), Code::PERMISSION_DENIED, "removed member"));
}

}  // namespace
}  // namespace aspen::revocation
