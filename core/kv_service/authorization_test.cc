#include "core/kv_service/authorization.h"

#include <gtest/gtest.h>

#include "core/modules/list.h"

namespace aspen::node {
namespace {

// The encoded kinds that the caller may use, with the key "\1app/k" where there is one.
template <typename Asked>
std::vector<int> allowed_kinds(const crypto::Membership& ticket, Asked asked) {
  std::vector<int> kinds;
  for (int kind = 0; kind < 128; ++kind) {
    asked.kind = static_cast<decltype(asked.kind)>(kind % 64);
    asked.keyspace = kind < 64 ? kv::Keyspace::user : kv::Keyspace::system;
    if (authorize(module::schema(), Caller::peer({}, ticket), asked)) kinds.push_back(kind);
  }
  return kinds;
}

TEST(Authorization, OnlyListedRequestsAreAllowed) {
  const Request request{.body = kv::encode(kv::GetRequest{"\1app/k"})};
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRolesAll}, request),
            (std::vector{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 18, 19, 65, 66, 74, 80}));
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRoleClient}, request),
            (std::vector{1, 2, 4, 5, 7, 8, 9, 10, 11, 12, 13, 18, 65, 66, 74, 80}));
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRolesAll, .scope = "app/"}, request),
            (std::vector{1, 4, 5, 7, 8, 9, 10, 11, 12, 18, 65, 66, 74, 80}));
}

TEST(Authorization, OnlyListedCommandsAreAllowed) {
  const kv::Command command{.transaction = {.then = {{.key = "\1app/k"}}}};
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRolesAll}, command),
            (std::vector{1, 2, 3, 4, 5, 6, 8, 9, 10, 66, 69, 70}));
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRoleClient, .scope = "app/"}, command),
            (std::vector{1, 3, 5, 6, 66, 69, 70}));
  EXPECT_EQ(allowed_kinds({.roles = crypto::kRoleClient, .scope = "\1app/"}, command),
            (std::vector{1, 2, 3, 5, 6, 69, 70}));
}

TEST(Authorization, ASystemRangeStaysWithinOneAreaAndThePrefix) {
  auto covered = [](BytesView start, BytesView end) {
    return authorize_read(module::schema(), Caller::peer({}, {.roles = crypto::kRoleClient, .scope = "b"}),
                          start, end, kv::Keyspace::system)
        .has_value();
  };
  EXPECT_TRUE(covered("\1b", "\1c"));
  EXPECT_FALSE(covered("\1b", "\2b"));
  EXPECT_FALSE(covered("\1a", "\1c"));
  EXPECT_FALSE(covered("\1b", ""));
  EXPECT_FALSE(covered("", "c"));
}

}  // namespace
}  // namespace aspen::node
