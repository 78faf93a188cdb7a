#include "core/kv_service/write_sessions.h"

#include "core/rt/test_world.h"

namespace aspen::node {
namespace {

// Writes with a timeout of a second, to a store that completes 500 a second in order.
class SlowStore : public testing::Test {
 protected:
  void offer(int count, DurationNs spacing) {
    for (int i = 0; i < count; ++i) {
      region_.spawn("write", [this](rt::Cx& cx) { return write(cx); }, world_.env.time + kSecond);
      world_.run_for(spacing);
    }
    load_ended_ = world_.env.time;
    world_.run_for(2 * kSecond);
    region_.close([] {});
    EXPECT_TRUE(world_.run());
  }

  rt::Task<Result<>> write(rt::Cx& cx) {
    WriteSessions::Write write(sessions_, command_);
    ASPEN_CO_CHECK(co_await write.begin(cx));
    ++sent_;
    busy_until_ = std::max(busy_until_, cx.now()) + (2 * kMillisecond);
    ASPEN_CO_CHECK(co_await cx.sleep_until(busy_until_));
    write.note_reply(16);
    ++succeeded_;
    co_return Result<>();
  }

  rt::TestWorld world_;
  WriteSessions sessions_{world_.executor, [](rt::Cx&) -> rt::Task<Result<kv::SessionId>> { co_return 1; }};
  rt::Region region_{world_.executor};
  kv::Command command_{.transaction = {.then = {{.kind = kv::Op::Kind::put, .value = Bytes(64 << 10, 'x')}}}};
  TimeNs busy_until_ = 0;
  TimeNs load_ended_ = 0;
  int sent_ = 0;
  int succeeded_ = 0;
};

TEST_F(SlowStore, ABurstThatFitsItsDeadlineLosesNothing) {
  offer(300, 0);
  EXPECT_EQ(succeeded_, 300);
}

TEST_F(SlowStore, UnderOverloadNoWriteLeavesTooLate) {
  offer(10'000, kMillisecond / 2);
  EXPECT_GE(succeeded_, 2500);
  EXPECT_EQ(sent_, succeeded_);
  EXPECT_LT(busy_until_ - load_ended_, kSecond);
}

}  // namespace
}  // namespace aspen::node
