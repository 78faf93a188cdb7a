// The pairs of nodes between which this one has lately forwarded packets, for its log and its metrics.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>

#include "core/module/module.h"

namespace aspen::relay {

class ForwardedPairs {
 public:
  void add(const NodeId& one, const NodeId& other, size_t bytes, TimeNs now);
  void report(module::Counters& counters, TimeNs now) const;

 private:
  struct Use {
    uint64_t bytes = 0;
    TimeNs until = 0;
  };

  std::map<std::pair<NodeId, NodeId>, Use> pairs_;
  TimeNs sweep_at_ = 0;
};

}  // namespace aspen::relay
