// Sends the mesh's frames: one outgoing stream to each peer, dialed when it is first needed.
//
// At most kDialsMax dials run at a time, besides those of members. After a failed dial, a node is left alone
// for half as long as its dials have been failing. Frames for it are dropped meanwhile, and so are those over
// kQueuedBytesMax for a peer; the protocol repairs that.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/module/peer_table.h"
#include "core/modules/mesh/gossip.h"

namespace aspen::mesh {

class Links {
 public:
  // `lost` may run inside send().
  using Lost = std::function<void(const NodeId&, bool was_connected)>;
  Links(module::PeerTable& peers, const Gossip& gossip, Lost lost)
      : peers_(peers), gossip_(gossip), lost_(std::move(lost)) {}

  // An empty frame only connects.
  void send(const NodeId& node, Bytes frame);
  Gossip::Link describe(const NodeId& node) const;
  // A dial has succeeded or failed.
  void dial_ended(const NodeId& node);
  // The next frame for `node` may dial it at once.
  void forgive(const NodeId& node) { failures_.erase(node); }
  // Starts waiting dials. Finishes the streams that carried nothing for kUnusedTime, except to neighbours.
  void tick(TimeNs now);
  uint64_t dials() const { return dials_; }

 private:
  struct Waiting {
    std::vector<Bytes> frames;
    size_t bytes = 0;
    std::optional<TimeNs> queued_at;
  };
  struct Failures {
    TimeNs since = 0;
    TimeNs retry_at = 0;
  };
  struct Link {
    net::Stream* stream = nullptr;
    TimeNs used_at = 0;
  };

  Result<> send_on(net::Connection& connection, Bytes frame);
  bool may_dial(const NodeId& node) const;
  void dial(const NodeId& node);
  void dial_queued();

  module::PeerTable& peers_;
  const Gossip& gossip_;
  Lost lost_;
  TimeNs now_ = 0;
  TimeNs expire_at_ = 0;
  std::map<NodeId, Link> streams_;
  std::map<NodeId, Waiting> dialing_;
  std::deque<NodeId> queue_;
  std::map<NodeId, TimeNs> slots_;  // when each was taken
  std::map<NodeId, Failures> failures_;
  uint64_t dials_ = 0;
};

}  // namespace aspen::mesh
