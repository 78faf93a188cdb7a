// Carries envelopes along their paths: sends this node's, forwards those of others, and unpacks those that
// end here.
//
// A relay needs no state per path. It checks that an envelope came from the node before it in the path, and
// passes it to the node after it. What it cannot pass on is lost, as on any network, and the two ends'
// congestion control adapts to its bandwidth limit.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>
#include <span>

#include "core/modules/relay/forwarded_pairs.h"
#include "core/modules/relay/host.h"
#include "core/modules/relay/protocol.h"
#include "core/rt/rate_limit.h"

namespace aspen::relay {

class Forwarder {
 public:
  // The routes lead back to the sender.
  struct Listener {
    std::function<void(const net::Route&, const Probe&)> probed;
    std::function<void(const net::Route&, const Refusal&)> refused;
    // `sender` asked for a node that this one reaches only through `relay`.
    std::function<void(net::Connection& sender, const NodeId& relay)> missed;
  };
  Forwarder(Host& host, Listener listener);

  void send(const net::Route& route, Body body);
  void send_packet(const net::Route& route, BytesView packet);
  void receive(net::Connection& from, BytesView datagram);
  const ForwardedPairs& pairs() const { return pairs_; }

 private:
  struct Half {
    NodeId sender;
    uint16_t number;
    Packet::Part part;
    Bytes bytes;
  };

  void transmit(net::Connection& next, BytesView datagram, size_t queued_max = kQueuedPacketsMax);
  void forward(const Envelope& envelope, size_t position, BytesView datagram);
  size_t sides_with_clients(std::span<const NodeId> path, size_t position) const;
  bool within_rate(size_t bytes, size_t clients);
  void unpack(const net::Route& route, const Packet& packet);

  Host& host_;
  Listener listener_;
  const uint64_t burst_bytes_;
  rt::RateLimit bandwidth_;
  rt::RateLimit dials_;
  ForwardedPairs pairs_;
  uint16_t splits_ = 0;
  std::deque<Half> halves_;
};

}  // namespace aspen::relay
