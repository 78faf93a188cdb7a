#include "core/modules/discovery/announcement.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::discovery {

TEST(DiscoveryFixture, Announcements) {
  crypto::initialize();
  check_message_fixture<Announcement>("discovery", "announcement");
  const Json& all = fixture("discovery");
  const NetworkId network = id_of(all["network"]);
  const crypto::KeyPair key = crypto::KeyPair::from_seed(id_of(all["node_seed"]).key);
  const Announcement announcement = unseal(unhex(all["sealed"]), network).value();
  EXPECT_EQ(hex(codec::encode(announcement)), str(all["valid"][0]["hex"]));
  EXPECT_EQ(hex(seal(announcement, network, key)), str(all["sealed"]));
  EXPECT_EQ(network_label(network), str(all["network_label"]));
  EXPECT_EQ(node_label(network, key.id()), str(all["node_label"]));
  for (const Json& row : all.at("refused")) {
    const Result<Announcement> refused = unseal(unhex(row["hex"]), network);
    EXPECT_TRUE(!refused && refused.error().to_string().starts_with(str(row["error"]))) << str(row["name"]);
  }
}

}  // namespace aspen::discovery
