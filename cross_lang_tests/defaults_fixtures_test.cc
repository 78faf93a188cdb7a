#include <gmock/gmock.h>

#include "core/base/defaults.h"
#include "core/base/defaults_gen.h"
#include "cross_lang_tests/fixture.h"

namespace aspen {

TEST(DefaultsFixture, EachReleaseHasItsValues) {
  EXPECT_EQ(Defaults().release(), str(fixture("defaults").at("unstated")));
  for (const Json& row : fixture("defaults").at("releases")) {
    const Defaults release = Defaults::of_program((" " + str(row["release"]) + "\r\n").c_str()).value();
    for (const defaults::Option& option : defaults::kOptions) {
      const Json& value = row.at(option.name);
      EXPECT_EQ(release.value(option), value.is_string() ? str(value) : value.dump());
      EXPECT_TRUE(check_value(option, release.value(option)));
    }
  }
}

TEST(DefaultsFixture, AProgramThatNamesNoReleaseHasItsOwnValues) {
  for (const defaults::Option& option : defaults::kOptions) {
    const Json& value = fixture("defaults").at("none").at(option.name);
    EXPECT_EQ(Defaults().value(option), value.is_string() ? str(value) : value.dump());
  }
  EXPECT_NE(Defaults(), Defaults::of(Defaults().release()).value());
}

TEST(DefaultsFixture, AnUnknownValueIsRefusedWithTheKnownOnes) {
  for (const Json& text : fixture("defaults").at("unknown"))
    EXPECT_THAT(Defaults::of(str(text)).error().message, testing::HasSubstr("0.2, 0.3, 0.4"));
  EXPECT_THAT(check_value(defaults::kReplayChecks, "some").error().message, testing::HasSubstr("names, all"));
}

}  // namespace aspen
