// Relays and NAT traversal for one QUIC endpoint: hands the endpoint's events and datagrams to the parts.
//
// Lifetime: outlives the endpoint. Thread safety: none; the engine thread.
#pragma once

#include "core/modules/relay/pathfinder.h"
#include "core/modules/relay/puncher.h"

namespace aspen::relay {

class Traversal final : private net::PathOwner {
 public:
  // Requires: endpoint.paths() is not null, and nothing has been dialed.
  Traversal(rt::Executor& executor, net::Endpoint& endpoint, Directory& directory, const NodeId& self,
            const Settings& settings);

  void receive_relay(net::Connection& from, BytesView datagram) { forwarder_.receive(from, datagram); }
  void receive_nat(net::Connection& from, BytesView datagram);

  const Host& host() const { return host_; }
  Neighbours& neighbours() { return neighbours_; }
  const Gateways& gateways() const { return gateways_; }
  const ForwardedPairs& forwarded_pairs() const { return forwarder_.pairs(); }
  size_t relayed_connections() const;

 private:
  void dial_began(const NodeId& peer) override { pathfinder_.dial_began(peer); }
  bool can_relay(const NodeId& peer, bool answered) override;
  std::string describe_dial(const NodeId& peer) override {
    const std::string urls = gateways_.describe();
    return (urls.empty() ? "" : urls + ", ") + pathfinder_.describe_dial(peer);
  }
  std::string describe_tunnels() override { return gateways_.describe(); }
  void connected(const NodeId& peer) override;
  void ended(const NodeId& peer) override;
  void liveness_changed(net::Connection& connection) override { pathfinder_.liveness_changed(connection); }
  void send_relayed(const net::Route& route, BytesView packet) override {
    forwarder_.send_packet(route, packet);
  }
  void received_raw(BytesView packet, const net::Address& from, const net::Address& arrived_at) override;
  void path_broke(const NodeId& peer) const;
  void path_changed(const NodeId& peer);

  Host host_;
  Neighbours neighbours_{host_};
  Forwarder forwarder_;
  Gateways gateways_;
  Puncher puncher_{host_, neighbours_};
  Pathfinder pathfinder_;
  std::set<NodeId> routed_;  // connected peers that are relayed, or have been
};

}  // namespace aspen::relay
