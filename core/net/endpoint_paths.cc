// The part of EndpointImpl that implements Paths.
#include <cstring>

#include "core/net/endpoint_impl.h"
#include "core/net/quic.h"
namespace aspen::net {
namespace {

// What QUIC is told of a relayed peer: an address of the discard prefix 100::/64 (RFC 6666). It depends on
// the relays too, so that a lying relay cannot use up the peer's allowance of failed attempts.
Address made_up_address(const Route& route) {
  Bytes relays;
  for (const NodeId& relay : route.relays) relays += relay.view();
  const Hash digest = hash("aspen/net/relayed-address/1", {route.peer.view(), relays});
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_port = htons(1);
  address.sin6_addr.s6_addr[0] = 1;
  std::memcpy(address.sin6_addr.s6_addr + 8, digest.data(), 8);
  return Address(reinterpret_cast<const sockaddr*>(&address));
}

}  // namespace

std::string Route::to_string() const {
  if (!relayed()) return is_tunnel(address) ? "a tunnel over TCP" : address.to_string();
  std::string text = relays.size() == 1 ? "relay" : "relays";
  for (const NodeId& relay : relays)
    text += (&relay == &relays.front() ? " " : " and ") + relay.short_string();
  return text;
}

bool EndpointImpl::dial_is_queued(const NodeId& peer) const {
  const auto known = peers_.find(peer);
  return known != peers_.end() && std::ranges::any_of(known->second->race.links, [](const Link* one) {
           return one->route() == nullptr && one->got_retry();
         });
}

void EndpointImpl::dial_via(const Route& route) {
  const auto known = peers_.find(route.peer);
  if (known == peers_.end() || !known->second->race.open()) return;
  ConnectionState& state = *known->second;
  const auto in_same_tunnel = [&](const Link* one) {
    return one->path().tunnelled() && one->route()->address == route.address;
  };
  if (std::ranges::any_of(state.race.links, in_same_tunnel)) return;
  Result<std::unique_ptr<Link>> link = Link::dial(context_, made_up_address(route), route.peer, &route);
  if (!link) return state.race.note(link.error());
  (*link)->connection = &state;
  state.race.links.push_back(&adopt(*std::move(link)));
  state.race.relays = DialRace::Relays::tried;
}

void EndpointImpl::end_handshakes(const Address& tunnel) {
  for (const auto& [age, link] : links_) {
    if (link->phase() < LinkPhase::established && link->path().tunnelled() &&
        link->route()->address == tunnel)
      link->close(Error(Code::UNAVAILABLE, "the handshake lost its tunnel"), to_wire(Code::UNAVAILABLE), {});
  }
}

void EndpointImpl::receive_via(const Route& route, BytesView packet) {
  // Most packets have a short header and a connection, and need no address of their own.
  const auto found = has_short_header(packet) ? cids_.find(packet.substr(1, kCidBytes)) : cids_.end();
  if (found != cids_.end())
    return found->second->receive(found->second->remote(), packet, executor_.env().now());
  arriving_ = &route;
  receive(made_up_address(route), packet, executor_.env().now());
  arriving_ = nullptr;
}

void EndpointImpl::send_raw(BytesView packet, const Address& to, const Address& source) {
  if (stopped_ || !socket_->reaches(to)) return;
  const Bytes whole = Bytes(kRawPrefix).append(packet);
  send(byte_data(whole), whole.size(), to, source);
}

void EndpointImpl::send_routed(const Route& route, BytesView packet) {
  if (!route.relayed()) return send(byte_data(packet), packet.size(), route.address, route.source);
  if (path_owner_ == nullptr || packet.empty()) return;
  relayed_in_flush_ = true;
  path_owner_->send_relayed(route, packet);
  // When the peer comes up during a dial, a relay must not win only because its handshake was repeated first.
  if (const auto dial = has_short_header(packet) ? peers_.end() : peers_.find(route.peer);
      dial != peers_.end()) {
    for (Link* link : dial->second->race.links) {
      if (link->route() == nullptr) link->repeat_first_packet();
    }
  }
}

void EndpointImpl::link_liveness(Link& link) {
  if (!link.liveness().dialing()) link.connection->race.finish(nullptr);
  if (path_owner_ != nullptr) path_owner_->liveness_changed(*link.connection);
}

std::string EndpointImpl::send_problem(const NodeId& peer) const {
  const auto known = peers_.find(peer);
  if (known == peers_.end()) return {};
  const ConnectionState& state = *known->second;
  if (state.link != nullptr) return state.link->send_problem();
  for (const Link* link : state.race.links) {
    if (std::string problem = link->send_problem(); !problem.empty()) return problem;
  }
  return state.race.send_problem;
}

std::string EndpointImpl::describe_paths(const ConnectionState& state) {
  std::string text = send_problem(state.peer_id);
  if (!text.empty()) text.insert(0, "; ");
  if (path_owner_ == nullptr) return text;
  text += "; paths tried: ";
  for (const std::string& address : state.race.dialed) text += address + ", ";
  return text + path_owner_->describe_dial(state.peer_id);
}

}  // namespace aspen::net
