#include "core/raft/apply_pool.h"

#include <gtest/gtest.h>

#include <latch>

#include "core/raft/test_loop.h"
#include "core/rt/blocking.h"

namespace aspen::raft {
namespace {

struct ApplyPoolTest : ::testing::Test, TestLoop {
  ApplyPool pool{loop_.executor(), std::make_unique<rt::BlockingPool>(loop_, 1), 1};
};

TEST_F(ApplyPoolTest, RunsStepsAtOnceAndEndsThemInOrderAfterAllWork) {
  std::latch both(2);
  std::array<bool, 2> worked{};
  std::vector<size_t> ended;
  const auto step = [&](size_t number) {
    const auto work = [&, number] {
      both.arrive_and_wait();
      worked[number] = true;
    };
    return ApplyPool::Step{work, [&, number] { ended.push_back(worked[0] && worked[1] ? number : 2); }};
  };
  ApplyPool::Applier first([&] { return step(0); });
  ApplyPool::Applier second([&] { return step(1); });
  ASSERT_TRUE(pool.enlist(first, 64) && pool.enlist(second, 64) && pool.enlist(first, 1));
  ASSERT_TRUE(run_until([&] { return !ended.empty(); }));
  EXPECT_EQ(ended, (std::vector<size_t>{0, 1}));
}

TEST_F(ApplyPoolTest, LeavesFewEntriesAndALoneMachineToTheCaller) {
  ApplyPool::Applier lone([] { return ApplyPool::Step(); });
  EXPECT_FALSE(pool.enlist(lone, 1));
  EXPECT_TRUE(run_until([&] { return !pool.enlist(lone, 64); }));
}

TEST_F(ApplyPoolTest, ForgetsAnApplierThatIsDestroyed) {
  int asked = 0;
  const auto count = [&] { return ++asked, ApplyPool::Step(); };
  ApplyPool::Applier staying(count);
  ASSERT_TRUE(pool.enlist(*std::make_unique<ApplyPool::Applier>(count), 64) && pool.enlist(staying, 64));
  ASSERT_TRUE(run_until([&] { return asked > 0; }));
  EXPECT_EQ(asked, 1);
}

}  // namespace
}  // namespace aspen::raft
