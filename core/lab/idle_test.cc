// What a cluster does while nobody uses it. All times are virtual.
#include <gtest/gtest.h>

#include "core/lab/cluster.h"
#include "core/modules/blob/limits.h"
#include "core/modules/monitor/monitor_host.h"

namespace aspen::lab {
namespace {

TEST(Idle, MembersReadTheStoreOnlyToSweepBlobs) {
  constexpr uint64_t kSweeps = 6;
  World world({.seed = 1});
  Cluster cluster(world, {.members = 3, .client_machines = 0});
  ASSERT_TRUE(cluster.form());
  const auto requests = [&cluster] {
    uint64_t total = 0;
    for (Machine* member : cluster.machines())
      total += node::make_monitor_host(*member->engine())->counters()["store"]["requests_total"];
    return total;
  };
  world.run_for(10 * kSecond);
  const uint64_t before = requests();
  world.run_for(kSweeps * blob::kKeeperPeriod);
  EXPECT_GT(before, 0U);
  EXPECT_LE(requests() - before, kSweeps * cluster.size());
  EXPECT_TRUE(cluster.settle());
}

}  // namespace
}  // namespace aspen::lab
