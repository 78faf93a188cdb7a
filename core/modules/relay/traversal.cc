#include "core/modules/relay/traversal.h"

#include "core/net/liveness.h"

namespace aspen::relay {

Traversal::Traversal(rt::Executor& executor, net::Endpoint& endpoint, Directory& directory,
                     const NodeId& self, const Settings& settings)
    : host_{executor, endpoint, *endpoint.paths(), directory, self, settings},
      forwarder_(host_,
                 {[this](const net::Route& route, const Probe& probe) { pathfinder_.receive(route, probe); },
                  [this](const net::Route& route, const Refusal& why) { pathfinder_.receive(route, why); },
                  std::bind_front(&Neighbours::answer, &neighbours_)}),
      gateways_(host_, {std::bind_front(&Host::is_silent, &host_),
                        std::bind_front(&Pathfinder::propose, &pathfinder_),
                        std::bind_front(&Traversal::path_broke, this)}),
      pathfinder_(host_, neighbours_, forwarder_, gateways_, puncher_,
                  [this](const NodeId& peer) { path_changed(peer); }) {
  host_.paths.set_owner(*this);
}

void Traversal::receive_nat(net::Connection& from, BytesView datagram) {
  const Result<NatMessage> message = codec::decode<NatMessage>(datagram, "NAT message");
  if (!message) return void(++host_.statistics.invalid_packets);
  if (!from.connected()) return;
  if (const auto* observe = std::get_if<Observe>(&*message)) neighbours_.receive(from, *observe);
  if (const auto* observed = std::get_if<Observed>(&*message)) neighbours_.receive(from, *observed);
  if (const auto* punch = std::get_if<Punch>(&*message)) puncher_.receive(from, *punch);
}

void Traversal::received_raw(BytesView packet, const net::Address& from, const net::Address& arrived_at) {
  if (!net::is_tunnel(from)) return puncher_.receive_knock(packet, from, arrived_at);
  const Result<TunnelProbe> message = codec::decode<TunnelProbe>(packet, "tunnel probe");
  if (!message) return void(++host_.statistics.invalid_packets);
  pathfinder_.receive({message->sender, {}, from}, message->probe);
}

size_t Traversal::relayed_connections() const {
  return static_cast<size_t>(
      std::ranges::count_if(routed_, [this](auto& peer) { return host_.relayed(peer); }));
}

// Clients' private addresses repeat. Another node at a member's address has replaced it.
bool Traversal::can_relay(const NodeId& peer, bool answered) {
  return neighbours_.knows_relays() || gateways_.knows_any() ||
         (!(answered && host_.is_member(peer)) && !neighbours_.members_towards(peer).empty());
}

void Traversal::path_broke(const NodeId& peer) const {
  host_.endpoint.find_open(peer)->detector()->path_broke();
}

void Traversal::connected(const NodeId& peer) {
  puncher_.connected(peer);
  pathfinder_.forget(peer);
  path_changed(peer);
}

void Traversal::path_changed(const NodeId& peer) {
  neighbours_.connection_changed(peer);
  gateways_.path_changed(peer);
  const std::optional<net::Address> tunnel = host_.tunnel_to(peer);
  if (tunnel && !gateways_.url_of(*tunnel).empty()) neighbours_.ask(peer);  // other dials wait for this relay
  if (host_.relayed(peer)) routed_.insert(peer);
  puncher_.relayed(peer);
}

void Traversal::ended(const NodeId& peer) {
  routed_.erase(peer);
  pathfinder_.forget(peer);
  puncher_.forget(peer);
  neighbours_.connection_changed(peer);
  // Those who were reached through it need not wait for their silence.
  for (const NodeId& other : routed_) {
    if (host_.relayed(other) && host_.paths.route(other)->relays.front() == peer) path_broke(other);
  }
}

}  // namespace aspen::relay
