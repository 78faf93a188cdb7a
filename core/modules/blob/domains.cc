#include "core/modules/blob/domains.h"

#include <numeric>

#include "core/modules/blob/digest.h"

namespace aspen::blob {

Domains::Domains(const std::vector<Nodes>& shared) {
  for (size_t number = 0; number < shared.size(); ++number) {
    for (const NodeId& node : shared[number]) numbers_[node] = number;
  }
}

Domains Domains::named(const std::map<NodeId, std::string>& names) {
  std::map<std::string, Nodes> by_name;
  for (const auto& [node, name] : names) by_name[name].insert(node);
  std::vector<Nodes> shared;
  for (auto& [name, nodes] : by_name) {
    if (!name.empty() && nodes.size() > 1 && by_name.size() > 1) shared.push_back(std::move(nodes));
  }
  return Domains(shared);
}

std::vector<Domains::Nodes> Domains::shared() const {
  std::vector<Nodes> all;
  for (const auto& [node, number] : numbers_) {
    all.resize(std::max(all.size(), number + 1));
    all[number].insert(node);
  }
  return all;
}

size_t Domains::neighbours(const NodeId& node, const Nodes& holders) const {
  const auto own = numbers_.find(node);
  if (own == numbers_.end()) return 0;
  return std::ranges::count_if(holders, [&](const NodeId& holder) {
    const auto other = numbers_.find(holder);
    return other != own && other != numbers_.end() && other->second == own->second;
  });
}

size_t Domains::crowding(const Nodes& holders, size_t kept) const {
  Nodes earlier;
  std::vector<size_t> pairs;  // that each holder adds
  for (const NodeId& node : holders) {
    pairs.push_back(neighbours(node, earlier));
    earlier.insert(node);
  }
  std::ranges::sort(pairs);
  pairs.resize(std::min(kept, pairs.size()));
  return std::reduce(pairs.begin(), pairs.end());
}

bool Domains::can_spare(const NodeId& node, Nodes holders, size_t kept) const {
  holders.insert(node);
  const size_t with = crowding(holders, kept);
  holders.erase(node);
  return holders.size() >= kept && crowding(holders, kept) == with;
}

std::vector<NodeId> shuffled(std::string_view salt, const Domains::Nodes& nodes) {
  std::map<Bytes, NodeId> by_hash;
  for (const NodeId& node : nodes) {
    Hasher hasher;
    hasher.add(salt);
    hasher.add(node.view());
    by_hash[hasher.hash()] = node;
  }
  std::vector<NodeId> order;
  order.reserve(nodes.size());
  for (const auto& [hash, node] : by_hash) order.push_back(node);
  return order;
}

}  // namespace aspen::blob
