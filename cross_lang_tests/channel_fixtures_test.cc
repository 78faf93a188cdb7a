#include "core/modules/channel/pattern.h"
#include "core/modules/channel/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::channel {

TEST(ChannelFixture, Messages) {
  check_message_fixture<WireMessage>("channel", "message");
}

TEST(ChannelFixture, Names) {
  auto error_of = [](const Result<>& result) { return result ? Json() : Json(result.error().name()); };
  for (const Json& row : fixture("channel").at("names")) {
    EXPECT_EQ(error_of(check_channel(str(row["name"]))), row["publish_error"]) << row;
    EXPECT_EQ(error_of(check_pattern(str(row["name"]))), row["subscribe_error"]) << row;
  }
}

TEST(ChannelFixture, Matches) {
  for (const Json& row : fixture("channel").at("matches")) {
    for (const Json& name : row["matching"])
      EXPECT_TRUE(matches(str(row["pattern"]), str(name))) << name << row;
    for (const Json& name : row["other"])
      EXPECT_FALSE(matches(str(row["pattern"]), str(name))) << name << row;
  }
}

}  // namespace aspen::channel
