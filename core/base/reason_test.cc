#include "core/base/reason.h"

#include <gtest/gtest.h>

namespace aspen {
namespace {

TEST(Reasons, AUsersTextIsNoReason) {
  EXPECT_EQ(find_reason(Code::OVERLOADED, "the queue of service disk is full"), Reason::none);
  EXPECT_EQ(find_reason(Code::OVERLOADED, R"(lock "the disk is full" has 9 waiters)"), Reason::none);
  EXPECT_EQ(find_reason(Code::OVERLOADED, R"(lock "a\" the disk is full" has 9 waiters)"), Reason::none);
  EXPECT_EQ(find_reason(Code::OVERLOADED, R"(lock "the disk is full": the disk is full)"), Reason::disk_full);
  EXPECT_EQ(find_reason(Code::OVERLOADED, R"(/mnt/3.5"/data: the disk is full)"), Reason::disk_full);
}

TEST(Reasons, OneMessageMayMentionSeveral) {
  const Error error(Code::UNAVAILABLE, "node a did not answer; asked for node a and reached node b");
  EXPECT_EQ(error.reason(), Reason::unreachable);
  const Mention other = mention_of(Reason::other_node, error.message).value_or(Mention{});
  EXPECT_TRUE(other.before.ends_with("for node a"));
  EXPECT_EQ(other.after, "b");
  EXPECT_FALSE(mention_of(Reason::revoked, error.message));
}

TEST(Reasons, UnknownCodesHaveNone) {
  for (const int32_t number : {-1, 0, 64, INT32_MAX})
    EXPECT_EQ(find_reason(Code{number}, "the disk is full"), Reason::none);
}

TEST(Transient, DependsOnWhatIsRepeated) {
  const auto verdicts = [](Code code) {
    const Error error(code, "");
    return std::tuple(is_transient(error, Repeat::request), is_transient(error),
                      is_transient(error, Repeat::record));
  };
  EXPECT_EQ(verdicts(Code::NOT_LEADER), std::tuple(true, true, true));
  EXPECT_EQ(verdicts(Code::SHUTDOWN), std::tuple(true, true, true));
  EXPECT_EQ(verdicts(Code::SESSION_EXPIRED), std::tuple(false, true, true));
  EXPECT_EQ(verdicts(Code::QUOTA_EXCEEDED), std::tuple(false, false, true));
  EXPECT_EQ(verdicts(Code::IO), std::tuple(false, false, true));
  EXPECT_EQ(verdicts(Code::PERMISSION_DENIED), std::tuple(false, false, false));
}

}  // namespace
}  // namespace aspen
