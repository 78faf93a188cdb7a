#include "core/modules/placement/chooser.h"

#include <ranges>

#include "core/kv_service/replica.h"
#include "core/module/peer_table.h"

namespace aspen::placement {
namespace {

// Counting takes a few microseconds for each group, so creating thousands does not take quadratic time.
constexpr DurationNs kRecountPausePerGroup = 100 * kMicrosecond;

}  // namespace

void Chooser::Tally::count(const std::vector<NodeId>& nodes) {
  for (const NodeId& node : nodes) ++loads[node].replicas;
  if (!nodes.empty()) ++loads[nodes[0]].leaders;
}

std::vector<Load> Chooser::loads_of(replicas::Host& kind, const Roll& roll) {
  Tally& tally = tallies_[kind.noun];
  const TimeNs now = cluster_.context.executor.now();
  const size_t expired =
      std::erase_if(tally.recent, [now](const auto& one) { return now - one.second.at > kRequestTime; });
  if (expired > 0 || (tally.revision != kind.catalog.revision() && now >= tally.recount_at)) {
    const auto entries = std::views::values(kind.catalog.entries());
    tally.revision = kind.catalog.revision();
    tally.recount_at = now + (kRecountPausePerGroup * std::ssize(entries));
    tally.loads.clear();
    for (const replicas::Entry& entry : entries) {
      tally.count(entry.nodes);
      tally.recent.erase(entry.name);
    }
    for (const auto& [name, choice] : tally.recent) tally.count(choice.nodes);
  }
  std::vector<Load> loads;
  for (const NodeId& node : roll.nodes) loads.push_back(tally.loads[node]);
  return loads;
}

std::vector<NodeId> Chooser::choose(replicas::Host& kind, const std::string& name, uint32_t replicas) {
  const Roll roll = cluster_.roll(false);
  const Id self = roll.find(cluster_.context.identity.id()).value_or(roll.nodes.size());
  std::vector<NodeId> nodes = roll.nodes_of(placement::choose(
      roll.members, loads_of(kind, roll), replicas, self, cluster_.context.executor.env().random_u64()));
  Tally& tally = tallies_[kind.noun];
  if (tally.recent.try_emplace(name, nodes, cluster_.context.executor.now()).second) tally.count(nodes);
  return nodes;
}

std::vector<NodeId> Chooser::repair_unserved(replicas::Host& kind, const replicas::Entry& group) {
  node::Replica* store = cluster_.node.replica();
  const raft::Member* leader = store != nullptr ? store->group().leader() : nullptr;
  const net::Connection* connection = leader != nullptr ? cluster_.context.peers.find(leader->node) : nullptr;
  if (connection == nullptr || connection->version(module::kPlacement)) return group.nodes;
  Roll roll = cluster_.roll(false);
  // This member's list may lag, so a node that it lacks is gone only if the list says so.
  for (const raft::RemovedMember& removed : cluster_.node.roster().removed)
    roll.add({removed.node}, Standing::removed);
  const Ids nodes = roll.add(group.nodes, Standing::learner);
  const Group known{.id = group.group,
                    .replicas = group.replicas,
                    .nodes = nodes,
                    .leader = roll.find(cluster_.context.identity.id()),
                    .voters = nodes};
  return roll.nodes_of(repaired(roll.members, loads_of(kind, roll), known));
}

}  // namespace aspen::placement
