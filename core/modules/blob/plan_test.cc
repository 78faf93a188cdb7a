// The placement rule on generated clusters, against a search of all choices of holders.
#include "core/modules/blob/plan.h"

#include <gtest/gtest.h>

#include <bit>
#include <random>

namespace aspen::blob {
namespace {

using Nodes = std::set<NodeId>;
constexpr uint32_t kGeneratedClusters = 1000;

// A blob on random members, which take the steps of the plan in a random order.
class Placed {
 public:
  Placed(uint32_t seed, bool coded) : random_(seed) {
    const uint8_t size = 3 + below(6);
    const size_t zones = 1 + below(4);
    for (uint8_t i = 0; i < size; ++i) {
      names[NodeId{{i}}] = below(8) == 0 ? "" : std::to_string(below(zones));
      view.available.insert(NodeId{{i}});
    }
    view.staying = view.available;
    view.members = size;
    view.topology = {.domains = Domains::named(names), .ready = view.available};
    kept = coded ? 3 + below(size - 2) : 1 + below(size);
    entry = {.digest = std::to_string(seed), .size = 100, .replicas = kept, .pins = {{"pin"}}};
    std::vector<NodeId> holders = shuffled(fmt::format("holders {}", seed), view.available);
    holders.resize(coded ? kept : std::min<size_t>(size, kept + below(2)));
    if (coded)
      entry.coding = Coding{
          ErasureCode::parse(fmt::format("{}+1", kept - 1)).value(), true, {holders.begin(), holders.end()}};
    if (!coded) entry.holders = {holders.begin(), holders.end()};
  }

  uint32_t below(size_t bound) { return random_() % bound; }
  Nodes some_members() {
    Nodes some = view.available;
    std::erase_if(some, [this](const NodeId&) { return below(4) > 0; });
    return some;
  }

  // The holders in each domain, largest first, of the best choice among `nodes`.
  std::vector<size_t> best_of(const Nodes& nodes) const {
    std::vector<size_t> best{SIZE_MAX};
    for (uint32_t choice = 0; choice < 1U << nodes.size(); ++choice) {
      if (std::cmp_not_equal(std::popcount(choice), kept)) continue;
      std::vector<size_t> counts(16);
      for (size_t bit = 0; const NodeId& node : nodes) {
        const size_t domain = names.at(node).empty() ? 8 + bit : std::stoul(names.at(node));
        counts[domain] += (choice >> bit++) & 1;
      }
      std::ranges::sort(counts, std::greater());
      best = std::min(best, counts);
    }
    return best;
  }

  Step step_of(const NodeId& node) const {
    View own = view;
    own.self = node;
    own.has_file = entry.holders.contains(node);
    own.hot = hot.contains(node);
    if (const auto shard = entry.coding ? entry.coding->shard_of(node) : std::nullopt) own.shards = {*shard};
    return next_step(entry, own);
  }

  // False if no member has a step.
  bool take_step() {
    for (const NodeId& node : shuffled(std::to_string(random_()), view.available)) {
      const Step step = step_of(node);
      if (step == Step::none) continue;
      if (step == Step::leave) entry.holders.erase(node);
      if (step == Step::attract) entry.holders.insert(node);
      if (step != Step::move) return true;
      const Move move = next_move(entry, view).value();
      const NodeId to = move.to[below(move.to.size())];
      EXPECT_TRUE(view.topology.ready.contains(to) && !view.full.contains(to));
      move.shard ? void(entry.coding->holders[move.shard->number] = to) : void(entry.holders.insert(to));
      ++moves;
      return true;
    }
    return false;
  }

  void settle() {
    std::vector<size_t> spread = best_of(entry.nodes());
    for (size_t steps = 0; take_step(); ++steps) {
      ASSERT_LT(steps, 40U) << "the steps do not end";
      const std::vector<size_t> before = std::exchange(spread, best_of(entry.nodes()));
      ASSERT_LE(spread, before) << "a step made it worse";
    }
  }

  std::map<NodeId, std::string> names;
  View view;
  Nodes hot;
  Entry entry;
  uint32_t kept = 0;
  size_t moves = 0;

 private:
  std::mt19937 random_;
};

TEST(BlobPlacement, StepsEndAtTheBestSpreadThatTheMembersAllow) {
  size_t moves = 0;
  for (uint32_t seed = 0; seed < kGeneratedClusters && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Placed placed(seed, seed % 2 == 0);
    if (seed % 3 == 0) placed.hot = placed.some_members();
    Nodes usable = placed.view.available;
    for (const NodeId& node : placed.some_members()) {
      if (placed.entry.nodes().contains(node) || placed.hot.contains(node)) continue;
      usable.erase(node);
      placed.below(2) == 0 ? void(placed.view.full[node] = 1) : void(placed.view.topology.ready.erase(node));
    }
    const bool was_best = placed.best_of(placed.entry.nodes()) == placed.best_of(usable);
    placed.settle();
    EXPECT_EQ(placed.best_of(placed.entry.nodes()), placed.best_of(usable));
    EXPECT_LE(placed.entry.nodes().size(), placed.kept + placed.hot.size());
    EXPECT_FALSE(was_best && placed.moves > 0);
    moves += placed.moves;
  }
  EXPECT_GT(moves, kGeneratedClusters / 20);
}

TEST(BlobPlacement, NothingMovesWithoutAPinOrWhileAHolderIsOldDownOrUnknown) {
  for (uint32_t seed = 0; seed < kGeneratedClusters; ++seed) {
    Placed placed(seed, seed % 2 == 0);
    Entry unpinned = placed.entry;
    unpinned.pins.clear();
    ASSERT_FALSE(next_move(unpinned, placed.view)) << seed;
    const NodeId holder = *placed.entry.nodes().begin();
    placed.view.topology.ready.erase(holder);
    ASSERT_FALSE(next_move(placed.entry, placed.view)) << seed;
    placed.view.topology.unknown.insert(holder);
    ASSERT_FALSE(placed.take_step()) << seed;
  }
}

TEST(BlobPlacement, TheCopyOfALeavingMemberMakesNoOtherSurplus) {
  for (uint32_t seed = 0; seed < kGeneratedClusters; ++seed) {
    Placed placed(seed, false);
    placed.view.staying.erase(*placed.entry.holders.begin());
    for (const NodeId& node : placed.view.staying) ASSERT_NE(placed.step_of(node), Step::leave) << seed;
  }
}

TEST(BlobPlacement, NewShardsNeedNoMove) {
  for (uint32_t seed = 0; seed < kGeneratedClusters / 4; ++seed) {
    Placed placed(seed, true);
    const View& view = placed.view;
    placed.entry.coding->holders =
        place_shards(placed.entry.digest, Holders(placed.kept), view.staying, view.topology.domains);
    ASSERT_EQ(placed.best_of(placed.entry.nodes()), placed.best_of(view.staying)) << seed;
  }
}

}  // namespace
}  // namespace aspen::blob
