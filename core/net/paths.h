// Lets a connection's packets take another path than the address that was dialed: through relays, in a
// tunnel, or to an address that hole punching opened. core/modules/relay decides on the paths; this is the
// mechanism.
//
// QUIC sees one remote address for the whole life of a routed connection, a made-up one if it began on a
// relay. So a change of path needs no QUIC migration, which only a dialer could start, and streams go on.
//
// Thread safety: none; the endpoint's thread.
#pragma once

#include <string>
#include <vector>

#include "core/base/hash.h"
#include "core/net/address.h"
#include "core/net/connection.h"
#include "core/net/datagram_socket.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::net {

class Connection;

// The usual size of a relayed packet, which leaves space for a header in a datagram of the relay's
// connection. Handshakes, datagrams and one packet after a change of route may have up to kPacketBytesMax.
inline constexpr size_t kRelayedPacketBytes = 1000;

struct Route {
  NodeId peer;
  std::vector<NodeId> relays = {};  // the nearest first
  Address address = {};             // if there are none; it may be a tunnel's
  Address source = {};              // as in DatagramSocket::commit_from

  bool relayed() const { return !relays.empty(); }
  // "10.0.0.7:4000", "a tunnel over TCP", "relay abcdefgh" or "relays abcdefgh and ijklmnop".
  std::string to_string() const;
};

// These run inside calls of the endpoint and of Paths. They may send, but must not dial or close.
class PathOwner {
 public:
  virtual void dial_began(const NodeId& peer) = 0;
  // Whether a dial whose addresses have all failed should wait for Paths::dial_via. `answered`: a node there
  // refused it.
  virtual bool can_relay(const NodeId& peer, bool answered) = 0;
  // The relays that a failed dial has tried, for its error.
  virtual std::string describe_dial(const NodeId& peer) = 0;
  virtual std::string describe_tunnels() = 0;
  virtual void connected(const NodeId& peer) = 0;
  // A connection or a dial has ended.
  virtual void ended(const NodeId& peer) = 0;
  // As EndpointOptions::on_liveness.
  virtual void liveness_changed(Connection& connection) = 0;
  virtual void send_relayed(const Route& route, BytesView packet) = 0;
  // A UDP payload that starts with kRawPrefix, without it.
  virtual void received_raw(BytesView packet, const Address& from, const Address& arrived_at) = 0;

 protected:
  ~PathOwner() = default;
};

// As QUIC, this would be a short header without the fixed bit, and a connection id that nobody has.
inline constexpr BytesView kRawPrefix{"\0aspen-nt", 9};

class Paths {
 public:
  // `owner` outlives the endpoint.
  virtual void set_owner(PathOwner& owner) = 0;
  virtual std::vector<Address> local_addresses() const = 0;
  virtual SocketStatus socket_status() const = 0;
  // Why the packets of the peer's connection or dial do not leave this host, for errors. Empty if they seem
  // to.
  virtual std::string send_problem(const NodeId& peer) const = 0;
  // Null if the socket has none.
  virtual Tunnels* tunnels() = 0;
  // The URLs that were tried and what came of each, for errors. Empty if there are none.
  virtual std::string describe_tunnels() = 0;
  // Gives up the handshakes in a tunnel that has closed.
  virtual void end_handshakes(const Address& tunnel) = 0;
  // Adds a handshake over relays or in a tunnel to the pending dial of route.peer, if there is one.
  virtual void dial_via(const Route& route) = 0;
  // `route` leads back to the packet's sender.
  virtual void receive_via(const Route& route, BytesView packet) = 0;
  // Sends kRawPrefix and `packet`, unless the socket cannot reach `to`.
  virtual void send_raw(BytesView packet, const Address& to, const Address& source) = 0;

  // The rest requires that Endpoint::find_open has the peer.
  // Null while packets go to the address at which the connection began.
  virtual const Route* route(const NodeId& peer) const = 0;
  virtual void set_route(Route route) = 0;
  // Sends a copy of the last unanswered packet there. If the peer has restarted, its reset ends the
  // connection.
  virtual void ping_via(const Route& route) = 0;
  // The peer has answered a direct dial, but has other handshakes to do first.
  virtual bool dial_is_queued(const NodeId& peer) const = 0;
  virtual std::vector<Address> dialed_addresses(const NodeId& peer) const = 0;
  virtual TimeNs heard_at(const NodeId& peer) const = 0;
  virtual size_t datagrams_queued(const NodeId& peer) const = 0;
  // Known only to the two ends of this connection (RFC 8446, section 7.5).
  virtual Hash secret(const NodeId& peer) const = 0;

 protected:
  ~Paths() = default;
};

}  // namespace aspen::net
