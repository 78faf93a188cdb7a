#include "core/mesh/protocol.h"
#include "core/mesh/record.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::mesh {

TEST(MeshFixture, Messages) {
  check_message_fixture<Frame>("mesh", "frame");
  check_message_fixture<Record>("mesh", "record");
}

TEST(MeshFixture, SignedRecordsAndTags) {
  crypto::initialize();
  const Json& all = fixture("mesh");
  auto error_of = [](const auto& result) { return result ? Json() : Json(result.error().name()); };
  for (const Json& row : all.at("signed")) {
    const auto peer = verify_record(unhex(row["hex"]), id_of(all["network"]), std::stoll(str(all["now"])));
    EXPECT_EQ(error_of(peer), row["error"]) << row["name"];
  }
  for (const Json& row : all.at("tags")) EXPECT_EQ(error_of(check_tags({str(row["tag"])})), row["error"]);
}

}  // namespace aspen::mesh
