#include "core/modules/relay/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::relay {

TEST(RelayFixture, Messages) {
  check_message_fixture<Envelope>("relay", "envelope");
  check_message_fixture<NatMessage>("relay", "nat");
  check_message_fixture<Knock>("relay", "knock");
  check_message_fixture<TunnelProbe>("relay", "tunnel_probe");
  check_message_fixture<GatewayUrls>("relay", "gateway_urls");
}

TEST(RelayFixture, Proofs) {
  for (const Json& row : fixture("relay").at("proofs")) {
    Hash secret;
    std::ranges::copy(unhex(row["secret"]), secret.begin());
    const NodeId sender = *NodeId::from_bytes(unhex(row["sender"]));
    EXPECT_EQ(
        hex(prove(secret, str(row["purpose"]), sender, std::stoull(str(row["number"])), unhex(row["more"]))),
        str(row["proof"]));
  }
}

}  // namespace aspen::relay
