// The way that a connection's packets take now, and all that has been measured on it.
//
// A connection that moves gets a new Path, so no estimate survives the move (RFC 9000, section 9.4).
//
// A neighbour's path uses CUBIC, and any other BBR. Random loss does not slow BBR, and it keeps the queues on
// the path short. But its window follows the shortest round trip, which between neighbours is far less than
// the time that the two programs take.
//
// Thread safety: none.
#pragma once

#include <optional>

#include "core/net/datagram_socket.h"
#include "core/net/large_packets.h"
#include "core/net/mtu_guard.h"
#include "core/net/paths.h"
#include "core/net/shortest_round_trip.h"
#include "core/net/window.h"

namespace aspen::net {

class Path {
 public:
  // To the address that QUIC has for the peer. Packets have at most `packet_bytes_max`.
  static Path direct(const DatagramSocket& socket, const Address& to, const Address& source,
                     size_t packet_bytes_max = SIZE_MAX);
  // Along a route of Paths, whatever address QUIC has.
  static Path routed(const DatagramSocket& socket, Route route, size_t packet_bytes_max = kPacketBytesMax);

  const Route& route() const { return route_; }
  bool is_routed() const { return routed_; }
  bool relayed() const { return route_.relayed(); }
  bool tunnelled() const { return !relayed() && is_tunnel(route_.address); }
  bool is_udp() const { return !relayed() && !tunnelled(); }
  bool is_neighbour() const { return neighbour_; }
  bool goes_to(const Address& address) const { return !relayed() && route_.address == address; }
  // Makes it routed, if `route` takes the same way.
  bool adopt(const Route& route);
  void follow_port(uint16_t port) { route_.address = route_.address.with_port(port); }
  // Sends from this spare port of the socket.
  void use_port(uint16_t port) { route_.source = route_.source.with_port(port); }
  // 0 unless it sends from one.
  uint16_t spare_port() const { return route_.source.port(); }

  // Of an ordinary packet.
  size_t packet_bytes_max(TimeNs now) const {
    return relayed() ? kRelayedPacketBytes : mtu.packet_bytes_max(now);
  }
  // 0 unless the path is known to carry jumbo frames.
  size_t jumbo_bytes() const { return jumbo ? jumbo->datagram_bytes() : 0; }
  // The size of the probe for jumbo frames that is due, or 0.
  size_t due_probe_bytes(const DatagramSocket& socket, size_t wire_bytes, TimeNs now);
  void note_loss(TimeNs now);
  void note_acknowledged(size_t bytes, TimeNs now);
  size_t window_bytes() const { return std::max(sent_.window_bytes(), received_.window_bytes()); }
  void note_received(size_t bytes, TimeNs now) { received_.add(bytes, now, shortest.value()); }

  MtuGuard mtu;
  PacketGrowth growth;
  std::optional<JumboSearch> jumbo;
  ShortestRoundTrip shortest;

 private:
  Path(const DatagramSocket& socket, Route route, bool routed, size_t packet_bytes_max);

  Route route_;
  bool routed_;
  bool neighbour_ = false;
  WindowMeter sent_;
  WindowMeter received_;
};

}  // namespace aspen::net
