#include "core/net/accept_queue.h"

#include <gtest/gtest.h>

#include "core/rt/test_world.h"

namespace aspen::net {
namespace {

class AcceptQueueTest : public testing::Test {
 protected:
  void add(const Bytes& dial, bool relayed = false) {
    queue_.add(dial, [this, dial] { accepted_ += dial; }, relayed);
  }
  void turns(size_t count, size_t packets_each = 0) {
    for (; count > 0; --count) {
      for (size_t i = 0; i < packets_each; ++i) queue_.count_packet();
      executor_.turn();
    }
  }

  rt::TestEnv env_;
  rt::Executor executor_{env_};
  AcceptQueue queue_{executor_};
  Bytes accepted_;
};

TEST_F(AcceptQueueTest, TakesOneInATurnAndTheNewestDirectOneFirst) {
  add("a");
  add("b");
  add("r", true);
  turns(1);
  EXPECT_EQ(accepted_, "b");
  EXPECT_TRUE(queue_.contains("a"));
  turns(2);
  EXPECT_EQ(accepted_, "bar");
}

TEST_F(AcceptQueueTest, OtherPacketsGoFirstButNotForEver) {
  add("a");
  turns((AcceptQueue::kPacketsPerHandshake / 16) - 1, 16);
  EXPECT_EQ(accepted_, "");
  turns(1, 16);
  EXPECT_EQ(accepted_, "a");
}

TEST_F(AcceptQueueTest, DropsWhatItsDialerHasGivenUp) {
  add("a");
  env_.time += 2 * kSecond;
  executor_.read_clock();
  add("b");
  turns(3);
  EXPECT_EQ(accepted_, "b");
  EXPECT_EQ(queue_.size(), 0U);
}

}  // namespace
}  // namespace aspen::net
