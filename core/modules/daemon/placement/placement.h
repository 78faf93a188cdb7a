// Which hosts may run a daemon, and which of them is best. Sans-I/O.
#pragma once

#include <deque>

#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/placement/types.h"
#include "core/modules/daemon/placement/versions.h"
#include "core/modules/mesh/types.h"

namespace aspen::daemon {

// The row of Area::placement whose key is a node id. An active node has none.
struct NodeRule {
  static constexpr uint64_t kKind = 20;
  NodeState state = NodeState::cordoned;

  static void fields(auto& self, auto& field) {
    field("state", self.state, {.min = 1, .max = std::to_underlying(NodeState::draining)});
  }
};

// The row kFreezeKey, which a lease removes.
struct Freeze {
  static constexpr uint64_t kKind = 21;
  WallNs until = 0;  // by the operator's clock; only shown

  static void fields(auto& self, auto& field) { field("until", self.until); }
};
inline constexpr const char* kFreezeKey = "freeze";

// The detail of a host's offer of a kind. It is empty if it has these defaults.
struct KindOffer {
  static constexpr uint64_t kKind = 23;
  uint32_t version = 0;
  bool failing = false;                               // a daemon of the kind has lately failed to start there
  codec::Added<std::vector<std::string>> names = {};  // as KindOptions::names
  codec::Added<bool> is_signed = {};

  static void fields(auto& self, auto& field) {
    field("version", self.version);
    field("failing", self.failing);
    field("names", self.names, {.max = module::kNameBytesMax, .count = kKindNamesMax, .text = true});
    field("signed", self.is_signed);
  }
};
mesh::Offer to_offer(const std::string& kind, const KindOptions& options = {}, bool failing = false);
// Errors: PERMISSION_DENIED, whose message has the host as its unnamed subject.
Result<> check_offered(const std::vector<std::string>& names, const std::string& name);
KindOffer offer_of(const mesh::Peer& peer, const std::string& kind);

// Whether the host would take a daemon with those Reads. Errors: as check_understands().
Result<> check_guard(const mesh::Peer& peer, const Record& record);

// What operators have ordered.
struct Rules {
  std::map<NodeId, NodeState> nodes = {};
  std::optional<Freeze> freeze = {};

  void apply(const Bytes& rest, const kv::Record* row);
  NodeState state(const NodeId& node) const {
    return nodes.contains(node) ? nodes.at(node) : NodeState::active;
  }
};

using Peers = std::vector<const mesh::Peer*>;

Result<> check_placement(const Placement& placement);
// The providers that may take the daemon; never empty. The error names the requirement that each one fails.
// Errors: NOT_FOUND, PERMISSION_DENIED, UNAVAILABLE (placement is frozen).
Result<Peers> eligible(const Peers& providers, const std::string& name, const Record& record,
                       const Rules& rules);

// The daemons that are spread together: a group, or else the ungrouped daemons of one kind.
std::string family_of(const std::string& kind, const std::string& group);

using HostCounts = std::map<NodeId, size_t>;

// Lower is better, field by field.
struct Cost {
  bool suspect = false;
  size_t in_domain = 0;  // of the daemon's family
  size_t on_host = 0;    // of its group
  size_t load = 0;

  auto operator<=>(const Cost&) const = default;
};

// Costs of `peers`, without their load, for one more daemon of a family that is placed as in `family`.
// `catalog` has the tags of all nodes.
std::vector<Cost> spread_costs(const Peers& peers, const Peers& catalog, const HostCounts& family,
                               const std::string& spread);

// How many daemons each host has. A daemon counts for the host that was just chosen for it until its record
// catches up, so that concurrent choices do not all pick the same host.
class Loads {
 public:
  // No host: the daemon runs nowhere.
  void set(const std::string& name, const std::string& family, const std::optional<NodeId>& host);
  // The index of the best of `peers`, which is then reserved. Requires: `peers` is not empty.
  size_t choose(const std::string& name, const Rank& request, const Peers& peers, const Peers& catalog,
                TimeNs now);
  size_t load(const NodeId& host) const { return totals_.contains(host) ? totals_.at(host) : 0; }

 private:
  struct Entry {
    std::string family;
    std::optional<NodeId> host;
    std::optional<NodeId> reserved;
    TimeNs reserved_until = 0;
  };

  // An entry is taken out of the counts, changed and put back.
  Entry take(const std::string& name);
  void put(const std::string& name, Entry entry);
  void expire(TimeNs now);

  std::map<std::string, Entry> entries_;
  HostCounts totals_;
  std::map<std::string, HostCounts> families_;
  std::deque<std::pair<TimeNs, std::string>> reservations_;
};

}  // namespace aspen::daemon
