// How long a branch outlasts compaction, in the default store and in a named one. All times are virtual.
#include <gtest/gtest.h>

#include "core/kv_service/shared_draft.h"
#include "core/lab/operations/part.h"
#include "core/lab/world/disk_store.h"
#include "core/modules/stores/stores.h"

namespace aspen::lab {
namespace {

// The parameter is the store's name.
class BranchHolds : public testing::TestWithParam<std::string> {
 protected:
  using Use = std::function<rt::Task<Result<>>(rt::Cx&, node::Router&)>;
  static constexpr DurationNs kBeyondALapse = kv::HistoryHolds::kLapseTime + (10 * kSecond);

  void SetUp() override {
    ASSERT_TRUE(cluster.form());
    const auto create = [this](rt::Cx& cx, node::Router&) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await writer().engine()->modules().get<stores::Stores>().create(cx, GetParam(), 3));
      co_return Result<>();
    };
    if (!GetParam().empty()) ASSERT_EQ(run(writer(), create, ""), Code::OK);
    write_for(kSecond);
    const auto open = [this](rt::Cx& cx, node::Router& router) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(revision, co_await branch->begin(cx, router));
      co_return Result<>();
    };
    ASSERT_EQ(run(owner(), open), Code::OK);
  }

  Machine& owner() { return *cluster.client_machines()[0]; }
  Machine& writer() { return *cluster.client_machines()[1]; }

  Code run(Machine& machine, const Use& use, const std::string& name = GetParam()) {
    std::optional<Result<>> outcome;
    visit(world, cluster, machine, Random(1), 20 * kSecond, "test",
          [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            node::StoreClient store{&at.router()};
            if (!name.empty()) store = (co_await operations::open_store(cx, at, name)).value();
            co_return *(outcome = co_await use(cx, *store.router));
          });
    world.run_until([&] { return outcome.has_value(); }, 30 * kSecond);
    return outcome.value() ? Code::OK : outcome->error().code;
  }
  void write_for(DurationNs time, DurationNs pause = kSecond) {
    for (const TimeNs end = world.now() + time; world.now() < end; world.run_for(pause)) {
      run(writer(), [](rt::Cx& cx, node::Router& router) -> rt::Task<Result<>> {
        ASPEN_CO_CHECK(co_await router.write(cx, {.transaction = {.then = {{.key = "busy"}}}}));
        co_return Result<>();
      });
    }
  }
  Code read_its_revision() {
    return run(writer(), [this](rt::Cx& cx, node::Router& router) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await router.get(cx, {"busy", revision}));
      co_return Result<>();
    });
  }

  World world{{.seed = 1}};
  Cluster cluster{
      world,
      {.client_machines = 2, .history = {.keep_revisions = 1, .keep_time = kSecond, .revisions_min = 2}}};
  std::shared_ptr<node::SharedDraft> branch = node::SharedDraft::branch(nullptr, "").value();
  uint64_t revision = 0;
};

TEST_P(BranchHolds, UntilItIsDiscarded) {
  write_for(kBeyondALapse);
  EXPECT_EQ(read_its_revision(), Code::OK);
  branch->discard();
  write_for(kBeyondALapse);
  EXPECT_EQ(read_its_revision(), Code::COMPACTED);
}

TEST_P(BranchHolds, AcrossARestartOfAllMembers) {
  write_for(10 * kSecond);
  owner().pause();
  for (size_t i = 0; i < cluster.size(); ++i) cluster.crash(i, DiskCrash::power_cut);
  write_for(20 * kSecond);
  owner().resume();
  write_for(kBeyondALapse);
  EXPECT_EQ(read_its_revision(), Code::OK);
}

TEST_P(BranchHolds, UntilItsProcessDies) {
  owner().crash(DiskCrash::process_kill);
  write_for(kBeyondALapse);
  EXPECT_EQ(read_its_revision(), Code::COMPACTED);
}

TEST_P(BranchHolds, UntilADiskIsNearlyFull) {
  write_for(10 * kSecond);
  ASSERT_TRUE(cluster.member(1).disk().look()->write_file(kLowSpaceFile, "x"));
  write_for(5 * kSecond);
  EXPECT_EQ(read_its_revision(), Code::COMPACTED);
}

TEST_P(BranchHolds, ForAnHour) {
  write_for(limits::kBranchHoldTime - (20 * kSecond), 10 * kSecond);
  EXPECT_EQ(read_its_revision(), Code::OK);
  write_for(2 * kBeyondALapse);
  EXPECT_EQ(read_its_revision(), Code::COMPACTED);
}

INSTANTIATE_TEST_SUITE_P(Stores, BranchHolds, testing::Values("", "named"));

}  // namespace
}  // namespace aspen::lab
