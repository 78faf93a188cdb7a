#include "core/modules/revocation/list.h"

#include <gtest/gtest.h>

#include "core/modules/revocation/expiry.h"

namespace aspen::revocation {
namespace {

using crypto::KeyPair;

class ListTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { crypto::initialize(); }
  crypto::Ticket invite(crypto::Grant limits = {.roles = crypto::kRolesAll}) {
    return crypto::invite(root_.id(), {}, root_, std::move(limits)).value();
  }
  module::Identity join(const crypto::Ticket& ticket, const KeyPair& key) {
    const auto chain = crypto::admit(ticket, key.id(), ticket.chain.back().roles).value();
    return {key, root_.id(), chain, crypto::verify_chain(root_.id(), chain, key.id(), 0).value()};
  }
  static SignedList sign(const module::Identity& signer, std::set<std::string> ids) {
    List list(signer);
    list.commit(std::move(ids));
    return list.message();
  }
  const KeyPair root_ = KeyPair::generate(), a_ = KeyPair::generate(), b_ = KeyPair::generate();
};

TEST_F(ListTest, CopiedIdsAndKeysNeitherEvadeNorFrame) {
  const crypto::Ticket victim = invite();
  const crypto::Grant copied{.roles = crypto::kRolesAll, .revocation_id = victim.chain[0].revocation_id};
  const crypto::Ticket other = invite(copied);
  EXPECT_NE(ticket_id(other), ticket_id(victim));
  const auto child =
      crypto::invite(root_.id(), other.chain, KeyPair::from_seed(other.invitation_seed), copied).value();
  EXPECT_EQ(ids_of(a_.id(), join(child, a_).membership),
            (Ids{ticket_id(other), ticket_id(child), a_.id().to_string()}));
  const std::vector<NodeId> borrowed{other.chain[0].subject, victim.chain[0].subject};
  EXPECT_NE(ticket_id(borrowed), ticket_id(victim));
}

TEST_F(ListTest, AcceptsOnlyALongerListFromAMemberThatIsNotRevoked) {
  const crypto::Ticket ticket = invite();
  const module::Identity member = join(ticket, a_), self = join(invite(), b_);
  const std::vector<crypto::TicketPeer> members{{a_.id(), ""}};
  List list(self);
  EXPECT_FALSE(list.merge(sign(member, {"x"}), {}, 0));
  EXPECT_FALSE(list.merge(sign(join(invite({.roles = crypto::kRoleClient}), a_), {"x"}), members, 0));
  SignedList changed = sign(member, {"x"});
  changed.ids.insert("y");
  EXPECT_FALSE(list.merge(changed, members, 0));
  EXPECT_EQ(list.size(), 0u);
  EXPECT_TRUE(list.merge(sign(member, {"x"}), members, 0));
  EXPECT_FALSE(list.merge(sign(member, {"y", "z"}), members, 0));
  EXPECT_TRUE(list.merge(sign(member, {"x", ticket_id(ticket)}), members, 0));
  EXPECT_TRUE(list.merge(sign(member, {"x"}), members, 0));
  EXPECT_FALSE(list.merge(sign(member, {"x", "y", ticket_id(ticket)}), members, 0));
  EXPECT_EQ(list.size(), 2u);
}

TEST_F(ListTest, FollowsARestoredClusterThatHasLostRevocations) {
  const module::Identity lost = join(invite(), a_), restored = join(invite(), b_);
  const KeyPair key = KeyPair::generate();
  const module::Identity self = join(invite(), key);
  const std::vector<crypto::TicketPeer> before{{a_.id(), ""}}, after{{b_.id(), ""}};
  List list(self);
  ASSERT_TRUE(list.merge(sign(lost, {"saved", "lost"}), before, 0));
  EXPECT_FALSE(list.retire_unless_signed_by(before));
  EXPECT_TRUE(list.retire_unless_signed_by(after));
  EXPECT_TRUE(list.merge(sign(restored, {"saved", "new"}), after, 0));
  for (const char* id : {"saved", "lost", "new"}) EXPECT_TRUE(list.find({id}) && list.stops_work(id)) << id;
  EXPECT_EQ(list.count_in_force(), 3U);
}

TEST_F(ListTest, ParsesWhatUsersType) {
  const crypto::Ticket ticket = invite();
  std::string id = ticket_id(ticket);
  EXPECT_EQ(parse_target(crypto::format_ticket(ticket), root_.id()).value(), id);
  EXPECT_EQ(parse_target("\"" + id + "\"\r\n", root_.id()).value(), id);
  EXPECT_FALSE(parse_target(crypto::format_ticket(ticket), a_.id()));
  id.back() = id.back() == 'a' ? 'b' : 'a';
  EXPECT_FALSE(parse_target(id, root_.id()));
  EXPECT_FALSE(parse_target("", root_.id()));
}

TEST(ExpiryTest, WarnsFromAWeekAhead) {
  constexpr WallNs kDay = 86'400 * kSecond, kEnd = 100 * kDay;
  EXPECT_EQ(expiry_notice(0, kEnd), "");
  EXPECT_EQ(expiry_notice(kEnd, kEnd - 8 * kDay), "");
  EXPECT_TRUE(expiry_notice(kEnd, kEnd - 3 * kDay).contains("expires in 3 days"));
  EXPECT_TRUE(expiry_notice(kEnd, kEnd + kSecond).contains("expired 1 s ago"));
  EXPECT_LT(expiry_stage(kEnd, kEnd - 1), expiry_stage(kEnd, kEnd));
}

}  // namespace
}  // namespace aspen::revocation
