// Chooses nodes on any member, without asking others: from its copies of the catalogs and its own recent
// choices. The service corrects what that gets wrong.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/placement/cluster.h"

namespace aspen::placement {

// As replicas::Placer.
class Chooser {
 public:
  explicit Chooser(const Cluster& cluster) : cluster_(cluster) {}

  std::vector<NodeId> choose(replicas::Host& kind, const std::string& name, uint32_t replicas);
  std::vector<NodeId> repair_unserved(replicas::Host& kind, const replicas::Entry& group);

 private:
  struct Choice {
    std::vector<NodeId> nodes;
    TimeNs at;
  };
  struct Tally {
    uint64_t revision = 0;
    TimeNs recount_at = 0;
    std::map<NodeId, Load> loads;          // the first node of an entry counts as its leader
    std::map<std::string, Choice> recent;  // by name; in `loads`, but not yet in the catalog

    void count(const std::vector<NodeId>& nodes);
  };
  std::vector<Load> loads_of(replicas::Host& kind, const Roll& roll);

  const Cluster& cluster_;
  std::map<std::string_view, Tally> tallies_;  // by kind
};

}  // namespace aspen::placement
