// Closes the connections between storeless nodes that nothing uses, such as those to former neighbours.
//
// Thread safety: none; the engine thread.
#pragma once

#include <algorithm>
#include <set>

#include "core/module/peer_table.h"

namespace aspen::mesh {

class UnusedConnections {
 public:
  explicit UnusedConnections(module::PeerTable& peers) : peers_(peers) {}

  // Every tick. A connection is closed when two looks in a row find it without streams.
  void close(TimeNs now, const std::vector<NodeId>& members) {
    if (now < look_at_) return;
    look_at_ = now + kLookPeriod;
    const std::set<NodeId> before = std::exchange(unused_, {});
    for (net::Connection* connection : peers_.connections()) {
      const NodeId& node = connection->peer();
      if (connection->has_streams() || now < connection->needed_until) continue;
      if (std::ranges::count(members, node) > 0) continue;
      if (before.contains(node)) {
        connection->close(net::kClosedUnused, "the connection was not used");
      } else {
        unused_.insert(node);
      }
    }
  }

 private:
  static constexpr DurationNs kLookPeriod = 5 * kSecond;

  module::PeerTable& peers_;
  std::set<NodeId> unused_;
  TimeNs look_at_ = 0;
};

}  // namespace aspen::mesh
