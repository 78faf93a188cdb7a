#include "core/module/lease.h"

#include "core/module/test_store.h"

namespace aspen::module {
namespace {

class LeaseTest : public TestStore {
 protected:
  void SetUp() override {
    root_.spawn("lease", [this](rt::Cx& cx) { return kept_.keep(cx); });
  }
  bool holds_at(kv::LeaseId id, DurationNs elapsed) {
    world_.run_until(began_ + elapsed);
    return kept_.holds(id, world_.env.time);
  }

  const TimeNs began_ = world_.env.time;
  Lease kept_{*this, {.ttl = 8 * kSecond}};
};

TEST_F(LeaseTest, ItCountsFromTheRequestAndAllowsForDrift) {
  EXPECT_TRUE(holds_at(1, 21 * kSecond));  // the renewal of second 20 has just been answered
  quorum_ = false;
  EXPECT_TRUE(holds_at(1, (27 * kSecond) - 1));
  EXPECT_FALSE(holds_at(1, 27 * kSecond));
  quorum_ = true;
  EXPECT_TRUE(holds_at(1, 30 * kSecond)) << "the leader has kept it";
}

TEST_F(LeaseTest, OneThatHasExpiredIsReplaced) {
  EXPECT_TRUE(holds_at(1, kSecond));
  lease_ = 0;
  EXPECT_FALSE(holds_at(1, 4 * kSecond));
  EXPECT_TRUE(holds_at(2, 4 * kSecond));
}

}  // namespace
}  // namespace aspen::module
