#include "core/modules/inspect/hangs.h"

#include <gmock/gmock.h>

namespace aspen::inspect {
namespace {

TEST(FindHangs, NamesEachOldStepOrMethodThatHasNoTimeoutOnce) {
  const auto step = [](const char* name, uint32_t job, DurationNs age, DurationNs time_left = 0) {
    return Entry{.kind = Kind::operation,
                 .name = "step",
                 .object = name,
                 .age = age,
                 .time_left = time_left,
                 .parent = job};
  };
  const std::vector<Entry> entries{
      {.kind = Kind::handler, .name = "job", .object = "order/1", .age = 2 * kHungAgeMin},
      {.kind = Kind::handler, .name = "job", .object = "order/2", .age = 2 * kHungAgeMin},
      {.kind = Kind::handler, .name = "actor", .object = "cart/ada add", .age = kHungAgeMin},
      step("charge", 1, kHungAgeMin),
      step("charge", 2, kHungAgeMin),
      step("young", 1, kHungAgeMin - 1),
      step("timed", 1, kHungAgeMin, kSecond),
      step("orphan", 99, kHungAgeMin)};
  const auto problems = find_hangs({{NodeId(), {.entries = entries}}});
  ASSERT_EQ(problems.size(), 2U);
  EXPECT_THAT(problems[0].detail,
              testing::StartsWith("the method add of the actor cart/ada has run for 30 s"));
  EXPECT_THAT(problems[1].detail,
              testing::StartsWith(R"(the step "charge" of job order/1 has run for 30 s)"));
}

}  // namespace
}  // namespace aspen::inspect
