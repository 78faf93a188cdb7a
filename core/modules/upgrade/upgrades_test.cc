#include "core/modules/upgrade/upgrades.h"

#include <gmock/gmock.h>

#include "core/kv_service/cluster_version.h"
#include "core/modules/reports/reports.h"
#include "core/node/test_cluster.h"

namespace aspen::upgrade {
namespace {

using node::Mode;
using node::TestNode;
using testing::HasSubstr;

class UpgradesTest : public node::ClusterTest {
 protected:
  // The error of something that needs the newest version.
  static std::string use_newest(TestNode& node) {
    const Result<> used = node.with<reports::Reports>(
        [](reports::Reports& all, rt::Cx& cx) { return all.report(cx, "any", {}); });
    return used ? "" : used.error().to_string();
  }
  static Result<> finish(TestNode& node) { return node.with<Upgrades>(std::mem_fn(&Upgrades::finish)); }
  static bool held(TestNode& node) { return node.with<Upgrades, State>(std::mem_fn(&Upgrades::state))->held; }
};

TEST_F(UpgradesTest, AHoldOutlastsRestartsUntilItIsFinished) {
  TestNode node = open(options(Mode::embedded, "one"));
  ASSERT_TRUE(node.with<Upgrades>(std::mem_fn(&Upgrades::hold)));
  node.close();
  reopen(node);
  EXPECT_THAT(use_newest(node), HasSubstr("aspen upgrade finish"));
  EXPECT_EQ(node.status()["cluster_version"], kv::kClusterVersionHeldMax);
  ASSERT_TRUE(finish(node));
  EXPECT_FALSE(held(node));
  EXPECT_EQ(node.status()["cluster_version"], kv::kClusterVersionMax);
  EXPECT_EQ(use_newest(node), "");
}

TEST_F(UpgradesTest, AMemberStartsItAndOnlyAllMembersFinishIt) {
  node::NodeOptions holding = options(Mode::found, "0");
  holding.upgrade_hold = true;
  TestNode first = open(holding);
  TestNode second = open(options(Mode::join, "1", *first.ticket()));
  const TestNode third = open(options(Mode::join, "2", *first.ticket()));
  first.close();
  EXPECT_THAT(use_newest(second), HasSubstr("held"));
  const Result<> early = finish(second);
  ASSERT_FALSE(early);
  EXPECT_THAT(early.error().message, HasSubstr(first.facts.address));
  EXPECT_TRUE(held(second));
  reopen(first);
  EXPECT_TRUE(eventually([&] { return finish(second).has_value(); }));
  EXPECT_EQ(use_newest(second), "");
}

}  // namespace
}  // namespace aspen::upgrade
