// Who may carry packets between two clients that a firewall keeps apart.
#include <gtest/gtest.h>

#include "core/modules/relay/test_world.h"

namespace aspen::relay {
namespace {

TEST(Separation, AGatewayObeysForwardOnlyIfStrict) {
  for (const auto& [name, forward] :
       {std::pair("none", Forward::none), std::pair("members", Forward::members)}) {
    module::NetworkOptions options{.listen_tcp = "127.0.0.1:0", .forward = name};
    EXPECT_EQ(Settings::from(options, false)->forward, Forward::all);
    EXPECT_EQ(Settings::from(options, true)->forward, forward);
    EXPECT_EQ(Settings::from(options, true)->relay, forward != Forward::none);
    options.relay = true;
    EXPECT_EQ(Settings::from(options, true)->forward, Forward::all);
  }
}

TEST(Separation, EitherEndRefusesARelayWithARestrictedTicket) {
  for (int row = 0; row < 8; ++row) {
    const bool restricted = (row & 1) != 0;
    const bool strict_caller = (row & 2) != 0;
    const bool strict_callee = (row & 4) != 0;
    World world;
    if (restricted) world.allow = {{crypto::Permission::kv_read, "x/"}};
    const TestHost& relay = world.add_relay();
    TestHost& caller = world.add(NatClass::open, {.strict = strict_caller});
    TestHost& callee = world.add(NatClass::open, {.strict = strict_callee});
    world.cut(caller, callee);
    const bool refused = restricted && (strict_caller || strict_callee);
    EXPECT_EQ(world.connect(caller, callee) == nullptr, refused) << row;
    EXPECT_TRUE(!refused || (caller.connected == std::vector{relay.id()} && !callee.sees(caller))) << row;
    if (restricted && strict_callee && !strict_caller) {
      EXPECT_GT(callee.statistics().refused_packets, 0U);
    }
  }
}

TEST(Separation, AClientCannotClaimToForwardForAMember) {
  World world;
  TestHost& member = world.add(NatClass::open, {.forward = Forward::members, .strict = true});
  TestHost& sender = world.add(NatClass::open);
  TestHost& receiver = world.add(NatClass::open);
  const NodeId absent = net::key_of(99).id();
  member.known_members = {absent};
  ASSERT_NE(world.connect(receiver, member), nullptr);
  net::Connection* connection = world.connect(sender, member);
  const Envelope envelope{{absent, sender.id(), member.id(), receiver.id()}, false, Packet{.bytes = "hello"}};
  ASSERT_TRUE(connection->send_datagram(module::kRelay, codec::encode(envelope)));
  world.wait(kSecond);
  EXPECT_EQ(member.statistics().forwarded_packets, 0U);
  EXPECT_EQ(member.statistics().refused_packets, 1U);
}

TEST(Separation, APairIsListedUntilItHasPausedForAMinute) {
  ForwardedPairs pairs;
  const NodeId one = net::key_of(1).id();
  const NodeId other = net::key_of(2).id();
  const auto listed = [&](TimeNs now) {
    module::Counters counters;
    pairs.report(counters, now);
    return counters;
  };
  pairs.add(one, other, 100, kSecond);
  pairs.add(other, one, 20, 50 * kSecond);
  ASSERT_EQ(listed(100 * kSecond).size(), 1U);
  const auto [key, bytes] = *listed(100 * kSecond).begin();
  EXPECT_TRUE(key.contains(one.short_string()) && key.contains(other.short_string())) << key;
  EXPECT_EQ(bytes, 120U);
  EXPECT_TRUE(listed(111 * kSecond).empty());
}

}  // namespace
}  // namespace aspen::relay
