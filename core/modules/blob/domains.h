// The members' failure domains, and the rule by which a blob's copies or shards spread over them.
//
// A blob is spread best when the fewest pairs of its holders share a domain. Each move lowers that number, so
// moves come to an end. Then no domain has two holders more than a domain with a spare member.
//
// Thread safety: none; a value.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/base/node_id.h"

namespace aspen::blob {

class Domains {
 public:
  using Nodes = std::set<NodeId>;

  Domains() = default;
  // A member that is in none of the sets is a domain of its own.
  explicit Domains(const std::vector<Nodes>& shared);
  // Likewise for an empty name. If all have one name, no choice of holders is better, and none is shared.
  static Domains named(const std::map<NodeId, std::string>& names);
  bool operator==(const Domains&) const = default;

  std::vector<Nodes> shared() const;
  bool any_shared() const { return !numbers_.empty(); }
  // The other holders in the node's domain.
  size_t neighbours(const NodeId& node, const Nodes& holders) const;
  // The pairs that share a domain, among the `kept` holders that are spread best.
  size_t crowding(const Nodes& holders, size_t kept) const;
  // Whether `kept` of the other holders are spread as well without the node.
  bool can_spare(const NodeId& node, Nodes holders, size_t kept) const;

 private:
  std::map<NodeId, size_t> numbers_;  // of the shared domains
};

// In an order that depends only on `salt`. With a digest, all members choose alike and blobs spread evenly.
std::vector<NodeId> shuffled(std::string_view salt, const Domains::Nodes& nodes);

}  // namespace aspen::blob
