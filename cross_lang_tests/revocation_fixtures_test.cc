#include "core/modules/revocation/list.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::revocation {

TEST(RevocationFixture, Messages) {
  check_message_fixture<Frame>("revocation", "frame");
  check_message_fixture<StoredEntry>("revocation", "entry");
}

TEST(RevocationFixture, IdsAndSignature) {
  crypto::initialize();
  const Json& all = fixture("revocation");
  for (const Json& row : all.at("ids")) {
    std::vector<NodeId> keys;
    for (const Json& key : row["keys"]) keys.push_back(id_of(key));
    EXPECT_EQ(ticket_id(keys), str(row["id"]));
  }
  const crypto::KeyPair key = crypto::KeyPair::from_seed({});
  const module::Identity identity{key, id_of(all["network"]), {}, {}};
  const SignedList heard = codec::decode<SignedList>(unhex(all["signed"]), "list").value();
  EXPECT_TRUE(List(identity).merge(heard, {{heard.signer.back().subject, ""}}, 0));
}

}  // namespace aspen::revocation
