// Routes a node's messages to the outboxes of the nodes that subscribe to them. Sans-I/O.
//
// The subscriptions of a failed node stay routed, so that it learns what it missed if it returns.
//
// Thread safety: none.
#pragma once

#include "core/channel/outbox.h"
#include "core/mesh/mesh.h"

namespace aspen::channel {

class Router {
 public:
  // Follows the catalog. For a peer that is not routed yet, `change` needs no offers.
  void update(const mesh::Change& change, TimeNs now);
  // Applies the limits on failed nodes. True while any is kept.
  bool expire(TimeNs now);

  // Moves all of `messages` to the matching feeds, or none if one of those has to be waited for.
  bool try_publish(const std::string& channel, std::vector<Bytes>& messages, TimeNs now);
  // Whether every responsive node has acknowledged its messages up to `sequence`.
  bool flushed(uint64_t sequence, TimeNs now) const;

  // The nodes whose outbox was filled, changed or removed since the last call.
  std::set<NodeId> take_changed() { return std::exchange(changed_, {}); }
  Outbox* find(const NodeId& node);
  const std::map<NodeId, Outbox>& outboxes() const { return outboxes_; }
  uint64_t sequence() const { return sequence_; }

 private:
  PatternTrie<Feed*> routes_;
  std::map<NodeId, Outbox> outboxes_;
  std::set<NodeId> changed_;
  uint64_t sequence_ = 0;
};

}  // namespace aspen::channel
