// Programs' watches of the catalog. Each keeps the latest undelivered state of at most peers_max() peers.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>

#include "core/modules/mesh/types.h"
#include "core/rt/notify.h"

namespace aspen::mesh {

class Watches {
 public:
  // Errors: LIMIT_EXCEEDED.
  Result<uint64_t> open();
  // Errors: OVERLOADED when more peers changed than the watch keeps.
  rt::Task<Result<std::vector<PeerInfo>>> next(rt::Cx& cx, uint64_t id);
  void close(uint64_t id);
  bool empty() const { return pending_.empty(); }
  void changed(const Peer& peer);

 private:
  std::map<uint64_t, std::map<NodeId, PeerInfo>> pending_;
  uint64_t last_id_ = 0;
  rt::Notify news_;
};

}  // namespace aspen::mesh
