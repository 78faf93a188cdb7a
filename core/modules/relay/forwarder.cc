#include "core/modules/relay/forwarder.h"

#include "core/base/mutant.h"
#include "core/module/module.h"
#include "core/net/liveness.h"

namespace aspen::relay {
namespace {

// From path[position] to the sender.
net::Route way_back(const std::vector<NodeId>& path, size_t position) {
  return {path.front(), {path.rend() - static_cast<ptrdiff_t>(position), path.rend() - 1}};
}

bool has_loop(const std::vector<NodeId>& path) {
  return std::ranges::any_of(path, [&](const NodeId& node) { return std::ranges::count(path, node) > 1; });
}

}  // namespace

Forwarder::Forwarder(Host& host, Listener listener)
    : host_(host),
      listener_(std::move(listener)),
      burst_bytes_(std::max(host.settings.bytes_per_second / 10, kBytesPerSecondMin)),
      bandwidth_(host.executor, {.tokens = host.settings.bytes_per_second, .burst = burst_bytes_}),
      dials_(host.executor, {.tokens = kDialsPerSecond, .burst = kDialsPerSecond}) {}

void Forwarder::transmit(net::Connection& next, BytesView datagram, size_t queued_max) {
  next.needed_until = host_.executor.now() + kNeededTime;
  const bool full = host_.paths.datagrams_queued(next.peer()) >= queued_max;
  if (full || !next.send_datagram(module::kRelay, datagram)) ++host_.statistics.dropped_packets;
}

void Forwarder::send(const net::Route& route, Body body) {
  net::Connection* next = host_.direct(route.relayed() ? route.relays.front() : route.peer);
  if (next == nullptr || (route.relayed() && !host_.settings.accepts_relay(next->membership()))) return;
  // If relays dialed for each other, two of them could keep dialing a dead node forever.
  Envelope envelope{{}, host_.settings.forward == Forward::none, body};
  envelope.path.reserve(route.relays.size() + 2);
  envelope.path.push_back(host_.self);
  envelope.path.insert(envelope.path.end(), route.relays.begin(), route.relays.end());
  envelope.path.push_back(route.peer);
  transmit(*next, codec::encode(envelope));
}

void Forwarder::send_packet(const net::Route& route, BytesView packet) {
  if (packet.size() <= net::kRelayedPacketBytes) return send(route, Packet{.bytes = packet});
  ++splits_;
  send(route, Packet{Packet::Part::first, splits_, packet.substr(0, packet.size() / 2)});
  send(route, Packet{Packet::Part::second, splits_, packet.substr(packet.size() / 2)});
}

void Forwarder::receive(net::Connection& from, BytesView datagram) {
  const Result<Envelope> envelope = codec::decode<Envelope>(datagram, "relay envelope");
  if (!envelope) return void(++host_.statistics.invalid_packets);
  const std::vector<NodeId>& path = envelope->path;
  const auto position = static_cast<size_t>(std::ranges::find(path, host_.self) - path.begin());
  if (position == 0 || position == path.size() || path[position - 1] != from.peer() || has_loop(path)) {
    return void(++host_.statistics.invalid_packets);
  }
  if (position > 1 && !host_.settings.accepts_relay(from.membership()) &&
      !ASPEN_MUTANT("relay-needs-no-right"))
    return void(++host_.statistics.refused_packets);
  // Paths inside paths would get around the hop limit. A closed connection still brings its node's farewells.
  if (from.connected() && host_.relayed(from.peer())) return;
  from.needed_until = host_.executor.now() + kNeededTime;
  if (position + 1 < path.size()) return forward(*envelope, position, datagram);
  const net::Route route = way_back(path, position);
  if (const auto* refusal = std::get_if<Refusal>(&envelope->body)) return listener_.refused(route, *refusal);
  if (!route.relayed()) return void(++host_.statistics.invalid_packets);
  if (const auto* probe = std::get_if<Probe>(&envelope->body)) return listener_.probed(route, *probe);
  unpack(route, std::get<Packet>(envelope->body));
}

void Forwarder::forward(const Envelope& envelope, size_t position, BytesView datagram) {
  const size_t clients = sides_with_clients(envelope.path, position);
  const Forward needed = clients == 2 ? Forward::all : Forward::members;
  const bool willing = host_.settings.forward >= needed &&
                       (host_.settings.relay || !ASPEN_MUTANT("relay-members-do-not-forward"));
  const NodeId& to = envelope.path[position + 1];
  if (net::Connection* next = willing ? host_.direct(to) : nullptr) {
    if (!within_rate(datagram.size(), clients)) return void(++host_.statistics.dropped_packets);
    pairs_.add(envelope.path.front(), envelope.path.back(), datagram.size(), host_.executor.now());
    ++host_.statistics.forwarded_packets;
    host_.statistics.forwarded_bytes += datagram.size();
    return transmit(*next, datagram, clients == 0 ? 2 * kQueuedPacketsMax : kQueuedPacketsMax);
  }
  ++host_.statistics.refused_packets;
  if (std::holds_alternative<Refusal>(envelope.body)) return;
  if (willing && envelope.may_dial && host_.endpoint.find(to) == nullptr && dials_.try_acquire()) {
    host_.directory.dial(to);
  }
  net::Connection* sender = willing && position == 1 ? host_.direct(envelope.path.front()) : nullptr;
  if (sender != nullptr && host_.endpoint.find(to) != nullptr)
    listener_.missed(*sender, host_.paths.route(to)->relays.back());
  send(
      way_back(envelope.path, position),
      Refusal{envelope.path.back(), willing ? Refusal::Reason::not_connected : Refusal::Reason::not_a_relay});
}

// A client's ticket may have the member role too, so a member is known by running consensus.
size_t Forwarder::sides_with_clients(std::span<const NodeId> path, size_t position) const {
  const auto is_client = [this](const NodeId& node) {
    const net::Connection* connection = host_.endpoint.find_open(node);
    if (connection != nullptr && connection->detector()->vital())
      return !connection->membership().is_member();
    // A relay may have no store, and then runs consensus with nobody.
    return (connection != nullptr && !host_.settings.relay) || !host_.is_member(node);
  };
  // Only the neighbours in the path are authenticated: a client could claim to forward for a member.
  const bool whole = host_.settings.strict && !ASPEN_MUTANT("relay-believes-the-ends");
  const std::array sides{path.first(whole ? position : 1), path.last(whole ? path.size() - position - 1 : 1)};
  return std::ranges::count_if(sides, [&](auto side) { return std::ranges::any_of(side, is_client); });
}

// The reserves keep bulk data from starving acknowledgements and pings, and clients from starving heartbeats.
bool Forwarder::within_rate(size_t bytes, size_t clients) {
  if (ASPEN_MUTANT("relay-ignores-its-rate")) return true;
  const uint64_t reserve = burst_bytes_ / 16 * ((bytes > kSmallDatagramBytes ? 3 : 0) + clients);
  // Small packets take as much of a member's thread as large ones.
  if (clients == 2 && !host_.settings.relay) bytes = std::max(bytes, kSmallDatagramBytes);
  return bandwidth_.available() >= bytes + reserve && bandwidth_.try_acquire(bytes);
}

void Forwarder::unpack(const net::Route& route, const Packet& packet) {
  if (packet.part == Packet::Part::whole) return host_.paths.receive_via(route, packet.bytes);
  const auto other = std::ranges::find_if(halves_, [&](const Half& half) {
    return half.number == packet.number && half.part != packet.part && half.sender == route.peer;
  });
  if (other == halves_.end()) {
    if (halves_.size() == kHalvesMax) halves_.pop_front();
    halves_.push_back({route.peer, packet.number, packet.part, Bytes(packet.bytes)});
    return;
  }
  Bytes whole = std::move(other->bytes);
  halves_.erase(other);
  whole.insert(packet.part == Packet::Part::first ? 0 : whole.size(), packet.bytes);
  host_.paths.receive_via(route, whole);
}

}  // namespace aspen::relay
