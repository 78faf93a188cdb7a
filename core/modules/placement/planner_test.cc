#include "core/modules/placement/planner.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <random>
#include <set>

#include "core/modules/placement/limits.h"

namespace aspen::placement {
namespace {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

// Members and groups that do at once what a plan says.
struct World {
  std::vector<Member> members;
  std::vector<Group> groups = {};
  size_t moves = 0;
  size_t transfers = 0;

  explicit World(const std::vector<uint32_t>& domains) {
    for (const uint32_t domain : domains) members.push_back({.domain = domain});
  }
  Group& add(Ids nodes) {
    groups.push_back({.id = groups.size() + 1, .replicas = static_cast<uint32_t>(nodes.size())});
    settle_on(groups.back(), std::move(nodes));
    return groups.back();
  }
  void settle_on(Group& group, Ids nodes) const {
    group.ready = group.voters = group.nodes = std::move(nodes);
    std::erase_if(group.ready, [this](Id one) { return !members[one].is_up(); });
    if (!group.leader || !(std::ranges::count(group.ready, *group.leader) > 0))
      group.leader = group.ready.at(0);
  }
  void set_health(Id member, Health health) {
    members[member].health = health;
    for (Group& group : groups) settle_on(group, group.nodes);
  }
  size_t domains_of(const Ids& nodes) const {
    std::set<uint32_t> domains;
    for (const Id one : nodes) domains.insert(members[one].domain);
    return domains.size();
  }
  void run() {
    for (int round = 0; round < 1000; ++round) {
      const Plan next = plan(members, groups);
      if (next.empty()) return;
      for (const auto& [group, to] : next.transfers) {
        ASSERT_TRUE((std::ranges::count(groups[group].ready, to) > 0));
        groups[group].leader = to;
      }
      for (const auto& [group, nodes] : next.moves) {
        ASSERT_EQ(std::set(nodes.begin(), nodes.end()).size(), nodes.size());
        if (keeps_spread) {
          ASSERT_EQ(nodes.size(), groups[group].nodes.size());
          ASSERT_GE(domains_of(nodes), domains_of(groups[group].nodes));
          ASSERT_LE(next.moves.size(), kMovesMax);
        }
        settle_on(groups[group], nodes);
      }
      moves += next.moves.size();
      transfers += next.transfers.size();
    }
    FAIL() << "the plans do not end";
  }
  std::vector<size_t> replicas() const {
    std::vector<size_t> counts(members.size());
    for (const Group& group : groups) {
      for (const Id one : group.nodes) ++counts[one];
    }
    return counts;
  }
  std::vector<size_t> leaders() const {
    std::vector<size_t> counts(members.size());
    for (const Group& group : groups) ++counts[*group.leader];
    return counts;
  }
  bool keeps_spread = false;
};

size_t range_of(const std::vector<size_t>& counts) {
  return std::ranges::max(counts) - std::ranges::min(counts);
}

TEST(Planner, NewMembersGetTheirShareByTheFewestMoves) {
  World world(std::vector<uint32_t>(12, 0));
  for (int i = 0; i < 12; ++i) world.add({0, 1, 2});
  world.run();
  EXPECT_EQ(world.replicas(), std::vector<size_t>(12, 3));
  EXPECT_EQ(world.leaders(), std::vector<size_t>(12, 1));
  EXPECT_EQ(world.moves, 27U);
}

TEST(Planner, AMemberThatIsBrieflyDownLosesOnlyLeaders) {
  World world({0, 1, 2, 3, 4});
  for (Id i = 0; i < 24; ++i) world.add({i % 5, (i + 1) % 5, (i + 2) % 5});
  world.run();
  world.moves = 0;
  for (const Health health : {Health::down, Health::away}) {
    world.set_health(2, health);
    world.run();
    EXPECT_THAT(world.leaders(), ElementsAre(6, 6, 0, 6, 6));
  }
  world.set_health(2, Health::up);
  EXPECT_TRUE(plan(world.members, world.groups).empty());
  world.set_health(2, Health::steady);
  world.run();
  EXPECT_EQ(range_of(world.leaders()), 1U);
  EXPECT_EQ(world.moves, 0U);

  world.set_health(2, Health::lost);
  world.run();
  EXPECT_THAT(world.replicas(), ElementsAre(18, 18, 0, 18, 18));
}

TEST(Planner, LeadershipPassesAlongAChain) {
  World world({0, 1, 2});
  for (const Ids& nodes : {Ids{0, 1}, Ids{0, 1}, Ids{1, 2}}) {
    Group& group = world.add(nodes);
    group.pinned = nodes;
  }
  world.run();
  EXPECT_THAT(world.leaders(), ElementsAre(1, 1, 1));
}

TEST(Planner, AReplicaThatDoesNotRunNeitherLeadsNorLetsItsGroupMove) {
  World world({0, 1, 2, 3});
  for (int i = 0; i < 6; ++i) world.add({0, 1, 2}).ready = {0, 1};
  world.run();
  EXPECT_THAT(world.leaders(), ElementsAre(3, 3, 0, 0));
  EXPECT_EQ(world.moves, 0U);
}

TEST(Planner, AGroupWithoutALeaderIsLeftAlone) {
  World world({0, 1, 2, 3});
  world.add({0, 1, 2}).leader.reset();
  world.members[0].standing = Standing::removed;
  EXPECT_TRUE(plan(world.members, world.groups).empty());
}

TEST(Planner, DomainsComeBeforeBalance) {
  World world({0, 0, 0, 1, 2});
  for (int i = 0; i < 9; ++i) world.add({0, 1, 2});
  world.run();
  EXPECT_THAT(world.replicas(), ElementsAre(3, 3, 3, 9, 9));
}

TEST(Planner, PinsAreFollowedAndKept) {
  World world({0, 1, 2, 3, 4});
  for (int i = 0; i < 4; ++i) {
    Group& group = world.add({0, 1, 2});
    group.pinned = {4, 3};
    group.pinned_leader = 4;
  }
  world.run();
  EXPECT_EQ(world.replicas()[3] + world.replicas()[4], 8U);
  EXPECT_EQ(world.leaders()[4], 4U);
  world.set_health(4, Health::lost);
  world.run();
  EXPECT_EQ(world.replicas()[4], 4U);
  world.set_health(4, Health::steady);
  world.run();
  EXPECT_EQ(world.leaders()[4], 4U);
}

TEST(Planner, MorePinsThanReplicasKeepTheLeaders) {
  World world({0, 1, 2});
  Group& group = world.add({0});
  group.pinned = {2, 0, 1};
  group.pinned_leader = 2;
  world.run();
  EXPECT_EQ(group.nodes, Ids{2});
}

TEST(Planner, ALeavingMemberStaysOnlyIfItMust) {
  World world({0, 1, 2, 3});
  Group& group = world.add({0, 1, 2});
  group.bytes = 100;
  world.members[0].standing = Standing::leaving;
  const auto nodes = [&] { return repaired(world.members, std::vector<Load>(4), group); };
  EXPECT_THAT(nodes(), UnorderedElementsAre(1, 2, 3));
  world.members[3].available_bytes = 100;
  EXPECT_THAT(nodes(), ElementsAre(0, 1, 2));
  world.members[3].standing = Standing::removed;
  EXPECT_THAT(nodes(), ElementsAre(1, 2));
  group.replicas = 1;
  group.voters = group.nodes = {0};
  world.members[1].standing = world.members[2].standing = Standing::learner;
  EXPECT_THAT(nodes(), ElementsAre(0));
}

TEST(Planner, AMoveToAMemberThatFailsIsUndone) {
  World world({0, 1, 2, 3});
  Group& group = world.add({0, 1, 2});
  group.nodes = {0, 1, 3};
  const auto nodes = [&] { return repaired(world.members, std::vector<Load>(4), group); };
  world.members[3].health = Health::down;
  EXPECT_THAT(nodes(), ElementsAre(0, 1, 3));
  world.members[3].health = Health::away;
  EXPECT_THAT(nodes(), ElementsAre(0, 1, 2));
  world.members[3] = {.domain = 3, .available_bytes = 0};
  EXPECT_THAT(nodes(), ElementsAre(0, 1, 2));
}

TEST(Planner, MovesUnderWayCountAgainstTheLimits) {
  World world({0, 1, 2, 3});
  for (int i = 0; i < 100; ++i) world.add({0, 1, 2});
  for (size_t i = 0; i < kMovesMax - 1; ++i) world.groups[i].nodes = {3, 1, 2};
  EXPECT_EQ(plan(world.members, world.groups).moves.size(), 1U);
  world.members[0].standing = Standing::leaving;
  EXPECT_EQ(plan(world.members, world.groups).moves.size(), kRepairsPerMemberMax - (kMovesMax - 1));
}

TEST(Planner, NewGroupsNeedNoMoves) {
  World world({0, 1, 2, 0, 1, 2, 3});
  world.members[6].health = Health::down;
  std::vector<Load> loads(7);
  for (uint64_t seed = 0; seed < 24; ++seed) {
    const Ids nodes = choose(world.members, loads, 3, 0, seed);
    EXPECT_EQ(world.domains_of(nodes), 3U);
    for (const Id one : nodes) ++loads[one].replicas;
    ++loads[nodes[0]].leaders;
    world.add(nodes);
  }
  world.run();
  EXPECT_THAT(world.replicas(), ElementsAre(12, 12, 12, 12, 12, 12, 0));
  EXPECT_EQ(world.moves, 0U);
}

TEST(Planner, AnyLayoutBecomesSpreadAndEven) {
  for (uint64_t seed = 0; seed < 150; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    const size_t zones = 1 + (random() % 5),
                 size = std::max<size_t>(1 + (random() % 3), zones < 3 ? 3 : 1) * zones;
    std::vector<uint32_t> domains;
    for (size_t i = 0; i < size; ++i) domains.push_back(i % zones);
    World world(domains);
    world.keeps_spread = true;
    for (size_t left = 1 + (random() % 40); left > 0; --left) {
      std::set<Id> nodes;
      while (nodes.size() < 3) nodes.insert(random() % (3 + (random() % (size - 2))));
      world.add({nodes.begin(), nodes.end()});
    }
    world.run();
    for (const Group& group : world.groups)
      EXPECT_EQ(world.domains_of(group.nodes), std::min<size_t>(zones, 3));
    EXPECT_LE(range_of(world.replicas()), 1U);
    EXPECT_LE(range_of(world.leaders()), 1U);
    EXPECT_LE(world.moves, 4 * world.groups.size());
  }
}

// Whatever the members' states, plans end.
TEST(Planner, NothingOscillates) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    World world({0, 0, 1, 1, 2, 3, 3, 3});
    for (int i = 0; i < 12; ++i) {
      std::set<Id> nodes{static_cast<Id>(random() % 3)};
      for (size_t more = random() % 5; more > 0; --more) nodes.insert(random() % 8);
      Group& group = world.add({nodes.begin(), nodes.end()});
      group.replicas = 2 + (random() % 3);
      for (size_t pins = random() % 8; pins > 4; --pins) group.pinned.push_back(random() % 8);
      if (!group.pinned.empty() && random() % 2 == 0) group.pinned_leader = group.pinned[0];
    }
    const Id ill = 3 + (random() % 5);
    world.set_health(ill, static_cast<Health>(random() % 5));
    world.members[3 + (random() % 5)].standing = static_cast<Standing>(random() % 4);
    world.members[random() % 8].available_bytes = 0;
    world.run();
    for (const Group& group : world.groups) EXPECT_EQ(group.nodes.size(), group.replicas);
  }
}

}  // namespace
}  // namespace aspen::placement
