#include <gtest/gtest.h>

#include "core/lab/crowd/hiccups.h"

namespace aspen::lab {
namespace {

class CrowdTest : public testing::Test {
 protected:
  void form(size_t size, size_t cores, uint64_t seed = 1) {
    crowd_.reset();
    world_.emplace(WorldOptions{.seed = seed});
    crowd_.emplace(*world_, cores).add(size);
    recover("the start");
  }
  DurationNs recover(const char* event) {
    const DurationNs time = crowd_->recover(event, 120 * kSecond);
    EXPECT_FALSE(world_->violation()) << "seed " << world_->seed() << ": " << world_->violation()->detail;
    return time;
  }
  void go_through_hiccups(size_t wrongly_failed_max = 0) {
    for (const Hiccup& hiccup : hiccups()) {
      if (HasFailure()) return;
      hiccup.cause(*world_, *crowd_);
      recover(hiccup.name);
      const size_t count = crowd_->take_wrongly_failed();
      EXPECT_TRUE(count <= wrongly_failed_max || hiccup.cuts_nodes_off) << count << " in " << hiccup.name;
    }
  }
  uint64_t dials() {
    uint64_t sum = 0;
    for (const Crowd::Node* node : crowd_->nodes()) sum += node->mesh->status().at("dials");
    return sum;
  }
  uint64_t packets_in(DurationNs time) {
    const uint64_t before = world_->network().counters().sent;
    world_->run_for(time);
    return world_->network().counters().sent - before;
  }

  std::optional<World> world_;
  std::optional<Crowd> crowd_;
};

TEST_F(CrowdTest, RecoversFromEveryHiccup) {
  form(160, 1);
  go_through_hiccups();
}

TEST_F(CrowdTest, LongRunOfAThousandNodes) {
  form(1000, 32);
  go_through_hiccups(50);  // beside a thousand busy loops, some running nodes are failed for a while
}

TEST_F(CrowdTest, LongRunOfManySizes) {
  for (uint64_t seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    form(4 + seed, 1, seed);
    world_->network().faults = {.jitter = 5 * kMillisecond, .loss = 0.01 * static_cast<double>(seed % 4)};
    go_through_hiccups();
  }
}

TEST_F(CrowdTest, FailsADeadNodeInTimeAlsoWithoutMembers) {
  form(40, 1);
  for (const size_t dead_members : {0, 1, 2}) {
    for (size_t i = 0; i < dead_members; ++i) crowd_->kill(0);
    world_->run_for(10 * kSecond);
    crowd_->kill(10);
    EXPECT_LE(recover("a death"), 5600 * kMillisecond) << dead_members;
  }
}

TEST_F(CrowdTest, NewsGoesOnWhenMostNodesAreCutFromTheMembers) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    form(28, 1, seed);
    world_->run_for(static_cast<int64_t>(seed) * 8 * kSecond);
    const std::span<Crowd::Node* const> nodes = crowd_->nodes();
    for (const Crowd::Node* cut : nodes.last(24))
      world_->network().partition({cut->address}, {nodes[0]->address, nodes[1]->address, nodes[2]->address});
    for (Crowd::Node* node : {nodes[Crowd::kMembers], nodes.back()})
      node->host.deliver([node] { node->mesh->offer({mesh::OfferKind::service, "new"}).value(); });
    world_->run_for(3 * kSecond);
    for (const Crowd::Node* node : nodes)
      ASSERT_EQ(node->mesh->providers(mesh::OfferKind::service, "new").size(), 2U) << seed;
    world_->run_for(60 * kSecond);
    EXPECT_EQ(crowd_->take_wrongly_failed(), 0U) << seed;
  }
}

TEST_F(CrowdTest, IdlingAndVisitorsCostLittle) {
  form(60, 1);
  world_->run_for(40 * kSecond);
  const uint64_t idle = packets_in(10 * kSecond);
  EXPECT_LT(idle, 60 * 10 * 8U);
  for (int i = 0; i < 10; ++i) crowd_->visit();
  EXPECT_LT(packets_in(10 * kSecond) - idle, 10 * 200U);
  const auto has_fetched = [](const Crowd::Node* node) { return node->mesh->status().at("left") > 0; };
  EXPECT_LT(std::ranges::count_if(crowd_->nodes(), has_fetched), 20);
}

TEST_F(CrowdTest, AWatcherHearsOfEveryVisitor) {
  form(20, 1);
  Crowd::Node& watcher = *crowd_->nodes().back();
  watcher.host.deliver(
      [&] { watcher.background.spawn("watch", [&](rt::Cx& cx) { return watcher.mesh->watch(cx); }); });
  world_->run_for(5 * kSecond);
  for (int i = 0; i < 10; ++i) crowd_->visit();
  world_->run_for(10 * kSecond);
  EXPECT_EQ(watcher.mesh->status().at("left"), 10U);
}

TEST_F(CrowdTest, DialsOfDeadNodesBackOff) {
  form(20, 1);
  crowd_->kill(0);
  crowd_->kill(10);
  world_->run_for(120 * kSecond);
  const uint64_t before = dials();
  world_->run_for(60 * kSecond);
  EXPECT_LE(dials() - before, 2 * 23U);
}

TEST_F(CrowdTest, ANodeDialsFewPeersAtATime) {
  form(40, 1);
  Crowd::Node& node = *crowd_->nodes().back();
  std::vector<NodeId> all;
  for (const Crowd::Node* other : crowd_->nodes()) all.push_back(other->key.id());
  world_->network().faults.latency = 50 * kMillisecond;
  const size_t before = node.peers->connections().size();
  node.host.deliver(
      [&] { node.background.spawn("push", [&](rt::Cx& cx) { return node.mesh->push(cx, all); }); });
  world_->run_for(300 * kMillisecond);
  EXPECT_LE(node.peers->connections().size(), before + 5);
  world_->run_for(3 * kSecond);
  EXPECT_GT(node.peers->connections().size(), 35U);
}

}  // namespace
}  // namespace aspen::lab
