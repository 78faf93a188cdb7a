// FairQueue, and the Window and RetryGate that are built on it.
#include "core/rt/window.h"

#include "core/rt/retry_gate.h"
#include "core/rt/test_world.h"

namespace aspen::rt {
namespace {

std::string drain_queue(FairQueue<char>& queue, TimeNs now) {
  std::string order;
  while (!queue.empty()) order += queue.pop(now);
  return order;
}

TEST(FairQueue, SmallItemsPassLargeOnesUnlessTheyShareAFlow) {
  for (const auto& [flow, order] : {std::pair{std::optional<uint64_t>(), "abAB"}, {7, "ABab"}}) {
    FairQueue<char> queue;
    for (const char item : {'A', 'B', 'a', 'b'})
      queue.push(item, item < 'a' ? 1 << 20 : 10, {.flow = flow}, 0);
    EXPECT_EQ(drain_queue(queue, 0), order);
    EXPECT_EQ(queue.bytes(), 0U);
  }
}

TEST(FairQueue, EndlessSmallItemsDoNotStarveALargeOne) {
  FairQueue<char> queue;
  queue.push('A', 1 << 20, {}, 0);
  size_t passed = 0;
  do {
    queue.push('a', 1024, {}, 0);
  } while (queue.pop(0) == 'a' && ++passed < 2000);
  EXPECT_LE(passed, 1024U);
}

TEST(FairQueue, ALateItemGivesItsTurnToTheNewestAndGoesLast) {
  FairQueue<char> queue;
  queue.push('a', 1, {.deadline = 100}, 0);
  for (const char item : {'b', 'c', 'd', 'e'})
    queue.push(item, 1, {.key = static_cast<uint64_t>(item), .deadline = 150}, 50);
  EXPECT_EQ(queue.remove('c'), 'c');
  EXPECT_FALSE(queue.remove('c'));
  EXPECT_EQ(drain_queue(queue, 80), "ebda");
}

// Operations of 10 ms run one at a time, and each has a second. Returns how many succeed.
int offer_to_window(int count, DurationNs spacing) {
  TestWorld world;
  Window window(world.executor, "work", {.bytes = 1});
  Region region(world.executor);
  int succeeded = 0;
  const auto work = [&](Cx& cx) -> Task<Result<>> {
    const Result<Window::Permit> permit = co_await window.enter(cx, 100);
    EXPECT_TRUE(permit || permit.error().message.contains("window for work was full"));
    if (permit && co_await cx.sleep(10 * kMillisecond)) ++succeeded;
    co_return Result<>();
  };
  for (int i = 0; i < count; ++i) {
    region.spawn("work", work, world.env.time + kSecond);
    world.run_for(spacing);
  }
  region.close([] {});
  EXPECT_TRUE(world.run());
  EXPECT_TRUE(window.try_enter(1));
  return succeeded;
}

TEST(Window, ABurstThatFitsItsDeadlineLosesNothing) {
  EXPECT_EQ(offer_to_window(98, 0), 98);
}

TEST(Window, LastingOverloadLeavesTheCapacityUseful) {
  for (const int spacing_ms : {8, 5, 1})
    EXPECT_GE(offer_to_window(10'000 / spacing_ms, spacing_ms * kMillisecond), 1000);
}

TEST(RetryGate, RefusedCallersShareABudgetAndAllPassSoonAfterwards) {
  TestWorld world;
  RetryGate gate(world.executor);
  Region region(world.executor);
  const TimeNs refused_until = world.env.time + kSecond;
  int retries = 0;
  const auto call = [&](Cx& cx) -> Task<Result<>> {
    for (; cx.now() <= refused_until; ++retries) ASPEN_CO_CHECK(co_await gate.wait(cx, kMillisecond, 0));
    co_return Result<>();
  };
  for (int i = 0; i < 2000; ++i) region.spawn("call", call);
  world.run_for(kSecond);
  EXPECT_LE(retries, 1000);
  world.run_for(200 * kMillisecond);
  EXPECT_EQ(region.task_count(), 0U);
  region.close([] {});
  EXPECT_TRUE(world.run());
}

}  // namespace
}  // namespace aspen::rt
