// The nodes that are alive, and that this one cannot reach. Its record names them, so that `aspen doctor`
// finds such pairs from anywhere.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::mesh {

// `messages_wait`: for a subscription of that node.
Offer unreached_offer(const NodeId& node, bool messages_wait);

class Unreached {
 public:
  Unreached(Mesh& mesh, module::PeerTable& peers) : mesh_(mesh), peers_(peers) {}

  void on_disconnected(const NodeId& node, const Error& why, TimeNs now);
  // Every node checks each changed record, so only the first few name a node that many cannot reach.
  void tick(TimeNs now, DurationNs wait_for_others);
  // From the records of all nodes.
  module::Diagnosis diagnose() const;

 private:
  struct Entry {
    TimeNs since = 0;
    TimeNs dial_at = 0;
    bool named = false;
  };

  Mesh& mesh_;
  module::PeerTable& peers_;
  std::map<NodeId, Entry> entries_;
};

}  // namespace aspen::mesh
