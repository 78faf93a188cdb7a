#include "core/net/failed_attempts.h"

#include <gtest/gtest.h>

#include "core/net/test_node.h"

namespace aspen::net {

TEST(FailedAttemptsTest, AllowsABurstThenOnePerPeriodInBoundedMemory) {
  FailedAttempts failed;
  for (int i = 0; i < FailedAttempts::kBurst; ++i) {
    EXPECT_TRUE(failed.allows("a", 0));
    failed.add("a", 0);
  }
  for (size_t i = 0; i < FailedAttempts::kPeersMax + 5; ++i) failed.add(std::to_string(i), 0);
  EXPECT_EQ(failed.size(), FailedAttempts::kPeersMax);
  EXPECT_FALSE(failed.allows("a", FailedAttempts::kPeriod - 1));
  EXPECT_TRUE(failed.allows("a", FailedAttempts::kPeriod));
}

TEST(FailedAttemptsTest, SlowsARefusedPeerDownButNotItsHost) {
  rt::Loop loop;
  TestNode stranger(1), server(2), honest(3);
  stranger.options.membership.clear();
  for (TestNode* node : {&stranger, &server, &honest}) node->open(loop);
  const TimeNs began = loop.executor().now();
  for (size_t i = 1; i <= FailedAttempts::kBurst + 2; ++i) {
    stranger.connect(server);
    ASSERT_TRUE(run_until(loop, [&] { return stranger.disconnected.size() == i; }));
  }
  EXPECT_GE(loop.executor().now() - began, 2 * FailedAttempts::kPeriod);
  honest.connect(server);
  ASSERT_TRUE(run_until(loop, [&] { return honest.sees(server); }));
}

}  // namespace aspen::net
