// Sends the mesh's frames: one outgoing stream to each peer, dialed when it is first needed.
//
// Frames over kQueuedBytesMax for a peer are dropped; the protocol repairs that.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"

namespace aspen::mesh {

class Links {
 public:
  // `lost` may run inside send().
  using Lost = std::function<void(const NodeId&, bool was_connected)>;
  Links(module::PeerTable& peers, Lost lost) : peers_(peers), lost_(std::move(lost)) {}

  void send(const NodeId& node, Bytes frame);
  // A dial has succeeded or failed.
  void dial_ended(const NodeId& node);
  // Every tick. Finishes the streams that carried nothing for kUnusedTime.
  void expire(TimeNs now);

 private:
  struct Waiting {
    std::vector<Bytes> frames;
    size_t bytes = 0;
  };

  struct Link {
    net::Stream* stream = nullptr;
    TimeNs used_at = 0;
  };

  Result<> send_on(net::Connection& connection, Bytes frame);

  module::PeerTable& peers_;
  Lost lost_;
  TimeNs now_ = 0;
  TimeNs expire_at_ = 0;
  std::map<NodeId, Link> streams_;
  std::map<NodeId, Waiting> dialing_;
};

}  // namespace aspen::mesh
