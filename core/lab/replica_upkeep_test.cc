// A group that fails to open closes by itself, at any moment. The work that all kinds share must allow for
// that.
#include "core/lab/test_replicas.h"
#include "core/replicas/host.h"

namespace aspen::lab {
namespace {

// Its group is gone soon after every third time that it was seen, and then returns.
class FleetingReplica final : public replicas::Replica {
 public:
  using Replica::Replica;

  node::Group* group() override {
    if (is_gone_) return nullptr;
    // As an opening that is cancelled: that task runs before all others.
    if (++sightings_ % 3 == 0) opening_->cancel({rt::CancelKind::user, "the replica is closing"});
    return open_group();
  }
  uint64_t stored_bytes() override { return 0; }
  uint64_t received_bytes() override { return 0; }

  int rounds = 0;
  int rounds_without_group = 0;

 private:
  rt::Task<Result<>> serve(rt::Cx& cx, node::GroupSpec spec) override {
    const raft::GroupId own = std::exchange(entry_.group, UINT32_MAX);
    EXPECT_FALSE(spec.may_promote(NodeId())) << "a group that is closing may still ask";
    entry_.group = own;
    for (;; is_gone_ = false) {
      rt::Region region(cx);
      opening_ = region.spawn("opening", [this](rt::Cx& task) -> rt::Task<Result<>> {
        (void)co_await task.sleep(60 * kSecond);
        is_gone_ = true;
        co_return Result<>();
      });
      co_await region.close();
      ASPEN_CO_CHECK(co_await cx.sleep(replicas::kUpkeepPeriod / 2));
    }
  }
  rt::Task<Result<>> keep_up(rt::Cx& /*cx*/) override {
    ++(is_gone_ ? rounds_without_group : rounds);
    co_return Result<>();
  }
  rt::Task<Result<>> close(rt::Cx& /*cx*/) override { co_return Result<>(); }
  rt::Task<Result<>> forbid_founding(rt::Cx& /*cx*/) override { co_return Result<>(); }
  rt::Task<Result<uint64_t>> verify(rt::Cx& /*cx*/, uint64_t /*from*/) override { co_return 0; }
  void on_update() override {}

  std::optional<rt::Join<>> opening_;
  int sightings_ = 0;
  bool is_gone_ = false;
};

using ReplicaUpkeep = ReplicaRules;

TEST_P(ReplicaUpkeep, NeverBeginsWithoutItsGroup) {
  ASSERT_TRUE(run(1, [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    for (replicas::Kind* kind : replicas::kinds_of(at.engine->modules())) {
      auto* host = dynamic_cast<replicas::Host*>(kind);
      if (host == nullptr || !host->by_name().contains(kName)) continue;
      FleetingReplica replica(*host, host->by_name().at(kName)->listing());
      rt::Region region(cx);
      region.spawn("replica", [&replica](rt::Cx& task) { return replica.run(task); });
      const Result<> slept = co_await cx.sleep(10 * kSecond);
      replica.stop();
      co_await region.close();
      EXPECT_GT(replica.rounds, 10);
      EXPECT_EQ(replica.rounds_without_group, 0);
      co_return slept;
    }
    co_return fail(Code::NOT_FOUND, "the member has no replica");
  }));
}

INSTANTIATE_TEST_SUITE_P(Kinds, ReplicaUpkeep, testing::Values("log", "store"));

}  // namespace
}  // namespace aspen::lab
