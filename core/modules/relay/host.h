// What the parts of this module share: the endpoint, the settings, the mesh's knowledge and the counters.
#pragma once

#include <set>

#include "core/module/network_options.h"
#include "core/modules/mesh/types.h"
#include "core/modules/relay/protocol.h"
#include "core/net/endpoint.h"
#include "core/net/paths.h"
#include "core/rt/executor.h"

namespace aspen::relay {

// Whose packets a node forwards.
enum class Forward : uint8_t { none, members, all };

// Other nodes send HTTP requests to a gateway's URL, so a restricted ticket cannot name one. With
// Settings::strict, any relay needs this.
inline bool may_relay(const crypto::Membership& ticket) {
  return ticket.is_member() || (ticket.allow.empty() && ticket.scope.empty());
}

struct Settings {
  bool relay = false;  // other nodes are told to use it
  uint64_t bytes_per_second = kBytesPerSecondDefault;
  mesh::NatClass nat = mesh::NatClass::unknown;  // unknown: detect it
  bool punch = true;
  std::string listen_tcp = {};
  std::string url = {};  // of that listener
  Forward forward = relay ? Forward::all : Forward::none;
  bool strict = false;  // `strict_forwarding` of the defaults

  bool accepts_relay(const crypto::Membership& ticket) const { return !strict || may_relay(ticket); }
  // Errors: INVALID_ARGUMENT.
  static Result<Settings> from(const module::NetworkOptions& options, bool strict = false);
};

// The mesh, as far as relays need it.
class Directory {
 public:
  // The other live nodes that forward packets.
  virtual const std::set<NodeId>& relays() const = 0;
  virtual std::vector<NodeId> home_relays(const NodeId& node) const = 0;
  virtual std::vector<std::string> addresses(const NodeId& node) const = 0;
  // The other members of the cluster.
  virtual std::vector<NodeId> members() const { return {}; }
  virtual bool is_live(const NodeId& /*node*/) const { return true; }
  // Does nothing if no address is known.
  virtual void dial(const NodeId& node) = 0;
  virtual void publish(mesh::Reach reach) = 0;
  virtual std::vector<GatewayUrl> gateways() const { return {}; }
  virtual void tunnel_opened() {}

 protected:
  ~Directory() = default;
};

struct Statistics {
  uint64_t forwarded_packets = 0;
  uint64_t forwarded_bytes = 0;
  uint64_t dropped_packets = 0;  // over the bandwidth limit, or for a full queue
  uint64_t refused_packets = 0;
  uint64_t invalid_packets = 0;  // malformed, forged or over the hop limit
  uint64_t fallbacks = 0;
  uint64_t punch_attempts = 0;
  uint64_t punch_successes = 0;
};

struct Host {
  rt::Executor& executor;
  net::Endpoint& endpoint;
  net::Paths& paths;
  Directory& directory;
  NodeId self;
  Settings settings;
  Statistics statistics = {};

  bool is_member(const NodeId& peer) const { return std::ranges::count(directory.members(), peer) > 0; }
  bool is_silent(const NodeId& peer) const { return endpoint.liveness(peer) != net::Liveness::answering; }
  // Requires: the peer is connected.
  bool relayed(const NodeId& peer) const {
    const net::Route* route = paths.route(peer);
    return route != nullptr && route->relayed();
  }
  // Nothing unless the peer is connected, and at the other end of a tunnel.
  std::optional<net::Address> tunnel_to(const NodeId& peer) const {
    const net::Route* route = endpoint.find_open(peer) != nullptr ? paths.route(peer) : nullptr;
    return route != nullptr && net::is_tunnel(route->address) ? std::optional(route->address) : std::nullopt;
  }
  // Null unless the peer is connected without a relay. Only such connections carry relayed packets.
  net::Connection* direct(const NodeId& peer) const {
    net::Connection* connection = endpoint.find(peer);
    return connection != nullptr && !relayed(peer) ? connection : nullptr;
  }
};

}  // namespace aspen::relay
