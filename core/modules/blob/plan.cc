#include "core/modules/blob/plan.h"

#include "core/base/mutant.h"

namespace aspen::blob {

namespace {

std::vector<NodeId> live_among(const std::set<NodeId>& nodes, const View& view) {
  std::vector<NodeId> live;
  std::ranges::set_intersection(nodes, view.available, std::back_inserter(live));
  return live;
}

Step leaving_step(const Entry& entry, const View& view) {
  const size_t copies = live_among(entry.holders, view).size();
  const size_t wanted = std::clamp<size_t>(view.available.size(), 1, std::max<size_t>(entry.replicas, 1));
  if (entry.holders.contains(view.self) != view.has_file) return Step::hold;
  const std::optional<Coding>& coding = entry.coding;
  if (!view.has_file && !(coding && coding->shard_of(view.self))) return Step::none;
  if (coding && coding->wanted && view.staying.size() >= coding->code.shards()) return Step::encode;
  if (copies > 0 && !view.confirmed) return Step::confirm;
  return copies < wanted ? Step::spread : Step::none;
}

// Of the member in charge. A member that is only down is no reason for full copies, which may not fit.
Step coded_step(const Entry& entry, const View& view) {
  const Coding& coding = *entry.coding;
  const size_t copies = live_among(entry.holders, view).size();
  if (coding.wanted && view.members >= coding.code.shards()) {
    const size_t placed = coding.count(view.staying);
    if (placed == coding.code.shards()) return copies > 0 ? Step::encode : Step::none;
    if (copies == 0 && ASPEN_MUTANT("blob-shards-not-replaced")) return Step::none;
    if (view.staying.size() > placed) return Step::encode;
    if (copies == 0) return Step::none;
  }
  const auto is_spare = [&](const NodeId& node) { return !entry.holders.contains(node); };
  if (copies < entry.replicas && std::ranges::any_of(view.staying, is_spare)) return Step::spread;
  return !coding.wanted && copies >= copies_wanted(entry, view) ? Step::retire : Step::none;
}

}  // namespace

Step next_step(const std::optional<Entry>& entry, const View& view) {
  if (!entry) return view.has_file || !view.shards.empty() ? Step::discard : Step::none;
  if (view.leaving) return leaving_step(*entry, view);
  const std::vector<NodeId> live = live_among(entry->holders, view);
  const std::vector<NodeId> first = live.empty() && entry->coding ? live_among(entry->nodes(), view) : live;
  const bool in_charge = view.leads || view.self == (first.empty() ? *view.available.begin() : first.front());
  if (entry->collectable(view.now, kCollectGrace)) return in_charge ? Step::collect : Step::none;
  if (entry->holders.contains(view.self) != view.has_file) return Step::hold;
  if (untidy_shard(*entry, view)) return Step::tidy;
  if (entry->coding) return in_charge ? coded_step(*entry, view) : Step::none;
  if (!view.has_file) return view.hot && entry->replicas > 0 && !live.empty() ? Step::attract : Step::none;
  const size_t wanted = std::min<size_t>(entry->replicas, view.available.size());
  if (in_charge && live.size() < wanted && !ASPEN_MUTANT("blob-never-spreads")) return Step::spread;
  return live.size() > std::max<size_t>(entry->replicas, 1) && !view.hot ? Step::leave : Step::none;
}

std::optional<Shard> untidy_shard(const Entry& entry, const View& view) {
  const std::optional<Shard> listed = entry.coding ? entry.coding->shard_of(view.self) : std::nullopt;
  if (listed && std::ranges::count(view.shards, *listed) == 0) return listed;
  for (const Shard& shard : view.shards) {
    if (shard == listed) continue;
    if (!listed || listed->code != shard.code) return shard;
    // A second shard cannot be listed, and is kept until another member has it.
    const std::optional<NodeId>& holder = entry.coding->holders[shard.number];
    if (holder && view.staying.contains(*holder)) return shard;
  }
  return std::nullopt;
}

size_t copies_wanted(const Entry& entry, const View& view) {
  return std::max<size_t>(std::min<size_t>(entry.replicas, view.members), 1);
}

Holders place_shards(const std::string& digest, Holders holders, const std::map<NodeId, std::string>& zones) {
  std::map<std::string, size_t> in_zone;
  std::map<Bytes, NodeId> spare;  // in an order of the blob's own
  for (const auto& [node, zone] : zones) {
    Hasher hasher;
    hasher.add(digest);
    hasher.add(node.view());
    if (std::ranges::count(holders, std::optional(node)) > 0) {
      ++in_zone[zone];
    } else {
      spare[hasher.hash()] = node;
    }
  }
  for (std::optional<NodeId>& holder : holders) {
    if (holder || spare.empty()) continue;
    const auto best =
        std::ranges::min_element(spare, {}, [&](const auto& one) { return in_zone[zones.at(one.second)]; });
    holder = best->second;
    ++in_zone[zones.at(best->second)];
    spare.erase(best);
  }
  return holders;
}

}  // namespace aspen::blob
