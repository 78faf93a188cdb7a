#include "core/modules/blob/plan.h"

#include "core/base/mutant.h"

namespace aspen::blob {

namespace {

std::set<NodeId> live_among(const std::set<NodeId>& nodes, const View& view) {
  std::set<NodeId> live;
  std::ranges::set_intersection(nodes, view.available, std::inserter(live, live.end()));
  return live;
}

bool stays_whole(const Entry& entry, const View& view) {
  return !entry.coding || (entry.coding->wanted && view.members < entry.coding->code.shards());
}

bool has_surplus_copy(const Entry& entry, const View& view) {
  if (!view.has_file || view.hot || !stays_whole(entry, view)) return false;
  std::set<NodeId> live = live_among(entry.holders, view);
  if (!ASPEN_MUTANT("blob-counts-on-a-leaving-member"))
    std::erase_if(live, [&](const NodeId& node) { return !view.staying.contains(node); });
  const size_t kept = std::max<size_t>(entry.replicas, 1);
  const auto is_unknown = [&](const NodeId& node) { return view.topology.unknown.contains(node); };
  if (live.size() <= kept || std::ranges::any_of(live, is_unknown)) return false;
  return view.topology.domains.can_spare(view.self, live, kept) || ASPEN_MUTANT("blob-drops-any-surplus");
}

// For a blob that needs no repair by this member.
Step placing_step(const Entry& entry, const View& view) {
  if (has_surplus_copy(entry, view)) return Step::leave;
  const std::optional<Move> move = next_move(entry, view);
  return move && move->from == view.self && !view.leads ? Step::move : Step::none;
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
  const bool has_part = view.has_file || !view.shards.empty() || entry->holders.contains(view.self);
  if (!entry->object.empty() && has_part) return Step::vacate;
  if (view.leaving) return leaving_step(*entry, view);
  const std::set<NodeId> live = live_among(entry->holders, view);
  const std::set<NodeId> first = live.empty() && entry->coding ? live_among(entry->nodes(), view) : live;
  const bool in_charge =
      view.leads || view.self == (first.empty() ? *view.available.begin() : *first.begin());
  if (entry->collectable(view.now, kCollectGrace)) return in_charge ? Step::collect : Step::none;
  if (entry->holders.contains(view.self) != view.has_file) return Step::hold;
  if (untidy_shard(*entry, view)) return Step::tidy;
  if (entry->coding) {
    const Step step = in_charge ? coded_step(*entry, view) : Step::none;
    return step != Step::none ? step : placing_step(*entry, view);
  }
  if (!view.has_file) return view.hot && entry->replicas > 0 && !live.empty() ? Step::attract : Step::none;
  const size_t wanted = std::min<size_t>(entry->replicas, view.available.size());
  if (in_charge && live.size() < wanted && !ASPEN_MUTANT("blob-never-spreads")) return Step::spread;
  return placing_step(*entry, view);
}

std::optional<Move> next_move(const Entry& entry, const View& view) {
  const Domains& domains = view.topology.domains;
  if (!domains.any_shared() || !entry.pinned(view.now) || ASPEN_MUTANT("blob-never-moves"))
    return std::nullopt;
  const bool whole = stays_whole(entry, view);
  if (!whole && (!entry.coding->wanted || !live_among(entry.holders, view).empty())) return std::nullopt;
  const std::set<NodeId> holders = live_among(whole ? entry.holders : entry.coding->nodes(), view);
  const size_t kept = whole ? entry.replicas : entry.coding->code.shards();
  const size_t crowding = domains.crowding(holders, kept);
  if (crowding == 0 || holders.size() < kept || !std::ranges::includes(view.topology.ready, holders))
    return std::nullopt;

  const uint64_t bytes = whole ? entry.size : Shard{entry.coding->code, 0}.layout(entry.layout()).size;
  const auto neighbours = [&](const NodeId& node) { return domains.neighbours(node, holders); };
  const size_t replaced_pairs = crowding - domains.crowding(holders, kept - 1);
  std::set<NodeId> better;
  for (const NodeId& node : view.topology.ready) {
    const auto refused = view.full.find(node);
    const bool fits = refused == view.full.end() || bytes < refused->second;
    if (fits && !holders.contains(node) && neighbours(node) < replaced_pairs) better.insert(node);
  }
  if (better.empty()) return std::nullopt;
  Move move{std::ranges::max(shuffled(entry.digest, holders), {}, neighbours), {}, bytes};
  for (const NodeId& node : shuffled(entry.digest, better))
    move.to.insert(std::ranges::upper_bound(move.to, neighbours(node), {}, neighbours), node);
  if (!whole) move.shard = entry.coding->shard_of(move.from);
  return move;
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

Holders place_shards(const std::string& digest, Holders holders, const std::set<NodeId>& members,
                     const Domains& domains) {
  std::set<NodeId> placed = Coding{.code = {}, .holders = holders}.nodes();
  std::vector<NodeId> spare = shuffled(digest, members);
  std::erase_if(spare, [&](const NodeId& node) { return placed.contains(node); });
  for (std::optional<NodeId>& holder : holders) {
    if (holder || spare.empty()) continue;
    holder =
        std::ranges::min(spare, {}, [&](const NodeId& node) { return domains.neighbours(node, placed); });
    placed.insert(*holder);
    std::erase(spare, *holder);
  }
  return holders;
}

}  // namespace aspen::blob
