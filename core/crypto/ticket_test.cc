#include "core/crypto/ticket.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/crypto/store_name.h"

namespace aspen::crypto {
namespace {

using testing::HasSubstr;

constexpr WallNs kNow = 1'000'000 * kSecond;

KeyPair key_of(uint8_t byte) {
  Seed seed;
  seed.fill(byte);
  return KeyPair::from_seed(seed);
}

class TicketTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { initialize(); }

  TicketTest() {
    ticket_.network = root_.id();
    ticket_.peers = {{key_of(8).id(), "10.0.0.1:4000"}, {key_of(9).id(), "[::1]:4001"}};
    ticket_.invitation_seed = invitation_.seed();
    ticket_.chain = {invite({.roles = kRoleClient, .scope = "a/", .not_after = kNow + kSecond})};
  }

  Grant invite(Grant grant) {
    grant.kind = GrantKind::invitation;
    grant.subject = invitation_.id();
    return *issue(root_.id(), {}, root_, std::move(grant));
  }

  static void expect_refused(std::string_view text, const std::string& why, Code code = Code::TICKET_INVALID,
                             WallNs now = kNow) {
    Result<Ticket> ticket = parse_ticket(text, now);
    ASSERT_FALSE(ticket) << why;
    EXPECT_EQ(ticket.error().code, code) << ticket.error().to_string();
    EXPECT_THAT(ticket.error().message, HasSubstr(why));
  }

  // The text form of any bytes, with a right checksum.
  static std::string text_of(Bytes encoding) {
    encoding += hash_view(hash("aspen/ticket/1", {encoding})).substr(0, 4);
    return "aspen1" + base32_encode(encoding);
  }

  KeyPair root_ = key_of(1), invitation_ = key_of(3), node_ = key_of(4);
  Ticket ticket_;
};

TEST_F(TicketTest, RoundTrips) {
  Result<Ticket> back = parse_ticket(format_ticket(ticket_), kNow);
  ASSERT_TRUE(back) << back.error().to_string();
  EXPECT_EQ(*back, ticket_);
}

// Whoever holds a ticket can make another one of it that lets others do less, and no other one.
TEST_F(TicketTest, AHolderInvitesToLess) {
  auto made = crypto::invite(root_.id(), ticket_.chain, invitation_,
                             {.roles = kRoleClient, .scope = "a/b", .not_after = kNow + kSecond});
  ASSERT_TRUE(made) << made.error().to_string();
  auto parsed = parse_ticket(format_ticket(*made), kNow);
  ASSERT_TRUE(parsed) << parsed.error().to_string();
  auto chain = admit(*parsed, node_.id(), kRoleClient);
  ASSERT_TRUE(chain) << chain.error().to_string();
  auto membership = verify_chain(root_.id(), *chain, node_.id(), kNow);
  ASSERT_TRUE(membership) << membership.error().to_string();
  EXPECT_EQ(membership->roles, kRoleClient);
  EXPECT_EQ(membership->scope, "a/b");

  auto inviting = KeyPair::from_seed(made->invitation_seed);
  auto more = crypto::invite(root_.id(), made->chain, inviting,
                             {.roles = kRolesAll, .scope = "a/b", .not_after = kNow + kSecond});
  ASSERT_FALSE(more);
  EXPECT_EQ(more.error().code, Code::PERMISSION_DENIED);
  auto wider = crypto::invite(root_.id(), made->chain, inviting,
                              {.roles = kRoleClient, .scope = "a/", .not_after = kNow + kSecond});
  EXPECT_EQ(wider.error().code, Code::PERMISSION_DENIED);

  // A chain has an end.
  auto third = crypto::invite(root_.id(), made->chain, inviting,
                              {.roles = kRoleClient, .scope = "a/b", .not_after = kNow + kSecond});
  ASSERT_TRUE(third) << third.error().to_string();
  auto fourth = crypto::invite(root_.id(), third->chain, KeyPair::from_seed(third->invitation_seed),
                               {.roles = kRoleClient, .scope = "a/b", .not_after = kNow + kSecond});
  EXPECT_EQ(fourth.error().code, Code::INVALID_ARGUMENT);
}

TEST_F(TicketTest, AFullTicketFitsTheLimit) {
  ticket_.peers.assign(limits::kTicketPeersMax, {key_of(8).id(), std::string(64, 'a') + ":65535"});
  EXPECT_LE(format_ticket(ticket_).size(), limits::kTicketBytesMax);
}

TEST_F(TicketTest, RefusesDamagedText) {
  std::string text = format_ticket(ticket_);
  expect_refused("", "does not start with \"aspen1\"");
  expect_refused("hello", "does not start with \"aspen1\"");
  expect_refused("aspen2" + text.substr(6), "another version");
  expect_refused("aspen1", "cut short");
  expect_refused("aspen1" + std::string(1, '!') + text.substr(7), "ticket");
  expect_refused(std::string(limits::kTicketBytesMax + 1, 'a'), "4097 characters; at most 4096");
  for (size_t i = 6; i < text.size(); ++i) {
    std::string mistyped = text;
    mistyped[i] = mistyped[i] == 'a' ? 'b' : 'a';
    EXPECT_FALSE(parse_ticket(mistyped, kNow)) << i;
    EXPECT_FALSE(parse_ticket(text.substr(0, i), kNow)) << i;
  }
  expect_refused(text + "aaaaaaaa", "checksum is wrong");
}

TEST_F(TicketTest, RefusesMalformedContents) {
  Bytes encoding = *base32_decode(format_ticket(ticket_).substr(6), "ticket");
  encoding.resize(encoding.size() - 4);
  EXPECT_TRUE(parse_ticket(text_of(encoding), kNow));
  expect_refused(text_of(""), "truncated");
  expect_refused(text_of(encoding + "x"), "left over");
  expect_refused(text_of(encoding.substr(0, encoding.size() - 1)), "truncated");
  Bytes other = encoding;
  other[0] = 2;
  expect_refused(text_of(other), "kind 2 does not match its chain");
  other[0] = 5;
  expect_refused(text_of(other), "kind 5 is not known");
  ticket_.peers.resize(limits::kTicketPeersMax + 1);
  expect_refused(format_ticket(ticket_), "17 peers in a ticket; at most 16");
  ticket_.peers = {{node_.id(), std::string(limits::kAddressBytesMax + 1, 'a')}};
  expect_refused(format_ticket(ticket_), "peer address is 256 bytes; at most 255");
}

TEST_F(TicketTest, RefusesAnInvitationThatDoesNotHold) {
  Ticket good = ticket_;
  ticket_.invitation_seed = node_.seed();
  expect_refused(format_ticket(ticket_), "not the one its chain was issued to");
  ticket_ = good;
  ticket_.chain.clear();
  expect_refused(format_ticket(ticket_), "does not end in an invitation");
  ticket_ = good;
  ticket_.chain = {*issue(root_.id(), {}, root_, {.kind = GrantKind::node, .subject = invitation_.id()})};
  expect_refused(format_ticket(ticket_), "does not end in an invitation");
  ticket_ = good;
  ticket_.chain[0].roles = kRolesAll;
  expect_refused(format_ticket(ticket_), "not signed by the root key");
  ticket_ = good;
  ticket_.network = node_.id();
  expect_refused(format_ticket(ticket_), "not signed by the root key");
  ticket_ = good;
  expect_refused(format_ticket(ticket_), "expired", Code::GRANT_EXPIRED, kNow + kSecond);
}

TEST_F(TicketTest, AdmitsWithinItsLimits) {
  Result<GrantChain> chain = admit(ticket_, node_.id(), kRoleClient);
  ASSERT_TRUE(chain) << chain.error().to_string();
  Result<Membership> membership = verify_chain(root_.id(), *chain, node_.id(), kNow);
  ASSERT_TRUE(membership) << membership.error().to_string();
  EXPECT_EQ(membership->roles, kRoleClient);
  EXPECT_EQ(membership->scope, "a/");
  EXPECT_EQ(membership->not_after, kNow + kSecond);

  Result<GrantChain> denied = admit(ticket_, node_.id(), kRolesAll);
  ASSERT_FALSE(denied);
  EXPECT_EQ(denied.error().code, Code::PERMISSION_DENIED);
  ticket_.chain.clear();
  EXPECT_EQ(admit(ticket_, node_.id(), kRoleClient).error().code, Code::TICKET_INVALID);
}

TEST_F(TicketTest, SurvivesEditorsAndMail) {
  const std::string text = format_ticket(ticket_);
  std::string capitals, wrapped, utf16 = "\xff\xfe";
  for (size_t i = 0; i < text.size(); ++i) {
    capitals += static_cast<char>(std::toupper(text[i]));
    wrapped += text.substr(i, 1) + (i % 60 == 3 ? "\r\n  " : "");
    utf16 += {text[i], '\0'};
  }
  for (const std::string& typed : {capitals, wrapped, utf16, "\ufeff" + text + "\n", " \"" + text + "\"",
                                   "'" + text + "'", "\u201c" + text + "\u201d"}) {
    EXPECT_EQ(parse_ticket(typed, kNow).value_or(Ticket{}), ticket_) << typed;
  }
  for (const std::string& wrong : {"x" + text, text + "!", text + text, text.substr(0, 200)}) {
    const Result<Ticket> parsed = parse_ticket(wrong, kNow);
    ASSERT_FALSE(parsed);
    for (size_t i = 0; i + 8 < text.size(); ++i)
      EXPECT_FALSE(parsed.error().message.contains(text.substr(i, 8)));
  }
}

TEST(Permissions, AreParsedIntoACanonicalList) {
  EXPECT_EQ(parse_allow({"admin", "kv-read:a:b/c", "kv-read:a:b", "admin:"}).value(),
            (AllowList{{Permission::kv_read, "a:b"}, {Permission::admin, ""}}));
  for (const char* wrong : {"", ":a", "read", "subscribe:news/*", "kv-read:a/,kv-write:a/"})
    EXPECT_FALSE(parse_allow({wrong})) << wrong;
  EXPECT_FALSE(parse_allow({"call:" + std::string(256, 'x')}));
}

TEST_F(TicketTest, TheRightToCallOneServiceIsNotPassedOnAsAPrefix) {
  const auto allowing = [](const std::vector<std::string>& allow) {
    return Grant{.roles = kRoleClient, .allow = parse_allow(allow).value()};
  };
  const Ticket team = crypto::invite(root_.id(), {}, root_, allowing({"call:pay ", "invite"})).value();
  const KeyPair key = KeyPair::from_seed(team.invitation_seed);
  EXPECT_TRUE(crypto::invite(team.network, team.chain, key, allowing({"call:pay "})));
  EXPECT_FALSE(crypto::invite(team.network, team.chain, key, allowing({"call:pay"})));
}

TEST(Permissions, CanNameExactlyOne) {
  const Membership who = holder_of(parse_allow({"serve:=shop.Stock", "daemon:=cart", "kv-read:=a"}).value());
  EXPECT_TRUE(who.allows(Permission::serve, "shop.Stock"));
  EXPECT_FALSE(who.allows(Permission::serve, "shop.StockAdmin") || who.allows(Permission::serve, ""));
  EXPECT_TRUE(who.allows(Permission::daemon, "cart/7"));
  EXPECT_FALSE(who.allows(Permission::daemon, "carts"));
  EXPECT_TRUE(who.allows(Permission::kv_read, "=ab"));
  for (const char* text : {"call:=pay", "publish:=mail@store=a"})
    EXPECT_EQ(format_allow(parse_allow({text}).value().at(0)), text);
  for (const char* wrong : {"call:=", "call:=a b"}) EXPECT_FALSE(parse_allow({wrong})) << wrong;
  const auto passes_on = [](const char* held, const char* wanted) {
    return has_right(holder_of(parse_allow({held}).value()), parse_allow({wanted}).value().at(0));
  };
  EXPECT_TRUE(passes_on("call:pay", "call:=pay") && passes_on("call:pay ", "call:=pay"));
  EXPECT_FALSE(passes_on("call:=pay", "call:pay") || passes_on("call:pay-", "call:pay"));
}

TEST_F(TicketTest, AJobsHeritageIsSignedAndCannotBeReplaced) {
  const AllowList allow = parse_allow({"job", "invite"}).value();
  const Heritage heritage{{"submitter"}, {"/srv/a"}};
  Ticket job =
      crypto::invite(root_.id(), {}, root_, {.roles = kRoleClient, .allow = allow, .heritage = heritage})
          .value();
  EXPECT_EQ(format_version(job), 4);
  EXPECT_EQ(parse_ticket(format_ticket(job), kNow).value(), job);
  EXPECT_FALSE(crypto::invite(job.network, job.chain, KeyPair::from_seed(job.invitation_seed),
                              {.roles = kRoleClient, .allow = allow, .heritage = Heritage()}));
  job.chain[0].heritage->paths = {"/"};
  expect_refused(format_ticket(job), "is not signed");
}

TEST_F(TicketTest, OnlyAnAdministratorMakesNewShares) {
  auto from = [](const Ticket& parent, const Grant& limits) {
    return crypto::invite(parent.network, parent.chain, KeyPair::from_seed(parent.invitation_seed), limits)
        .value();
  };
  auto share = [](const Ticket& ticket) {
    const NodeId node = KeyPair::generate().id();
    return verify_chain(ticket.network, admit(ticket, node, ticket.chain.back().roles).value(), node, 0)
        .value()
        .share;
  };
  const Grant limited{.roles = kRoleClient, .scope = "a/"};
  const Ticket member = crypto::invite(root_.id(), {}, root_, {.roles = kRolesAll}).value();
  const Ticket admin = from(member, {.roles = kRoleClient}), tenant = from(member, limited);
  EXPECT_EQ(share(member), kMembersShare);
  EXPECT_EQ(share(admin) % 2, 1u);
  EXPECT_EQ(share(tenant) % 2, 0u);
  EXPECT_EQ(share(from(admin, limited)) % 2, 0u);
  EXPECT_EQ(share(tenant), share(from(tenant, limited)));
  EXPECT_NE(share(tenant), share(from(member, limited)));
}

TEST(Shares, LeaveSpaceForOtherTicketsAndForAdministrators) {
  ShareCounts table;
  auto fill = [&](Share share) {
    while (table.total() < 1000 && check_share(share, table.use(share, 1000), "entries")) table.add(share);
    return table.held(share);
  };
  EXPECT_EQ(fill(2), 450u);
  EXPECT_EQ(fill(4), 225u);
  for (Share share = 6; share < 100; share += 2) fill(share);
  EXPECT_EQ(table.total(), 900u);
  EXPECT_EQ(fill(3), 25u);
  EXPECT_EQ(fill(kMembersShare), 75u);
}

}  // namespace
}  // namespace aspen::crypto
