// Opens tunnels to gateways, the relays that listen on TCP, and keeps those that connections use.
//
// UDP is better than a tunnel to the peer, and that is better than a relay. A URL is only a hint at who is
// behind it, because a load balancer may choose. Whoever answers is dialed, and relays to the others.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>

#include "core/modules/relay/host.h"
#include "core/rt/backoff.h"

namespace aspen::relay {

class Gateways {
 public:
  // What it needs of the Pathfinder. These are only called for connected peers.
  struct Finder {
    std::function<bool(const NodeId&)> is_silent;
    std::function<void(const net::Route&)> probe;
    std::function<void(const NodeId&)> path_failed;
  };
  Gateways(Host& host, Finder finder);

  bool knows_any() const { return !known().empty(); }
  // Whether this node has had to open a tunnel that a connection still uses.
  bool in_use() const;
  // The peer does not answer, so this tries its URL. `stranded`: nor does any relay, so it tries others too.
  void search(const NodeId& peer, bool stranded);
  // A connection has begun, or has moved to a tunnel or a relay.
  void path_changed(const NodeId& peer);
  // Empty for a tunnel that the peer has opened.
  std::string url_of(const net::Address& tunnel) const;
  // The URLs that were tried and what came of each.
  std::string describe() const;

 private:
  struct Gateway {
    std::optional<net::Address> tunnel;  // the newest, or the last to open
    std::vector<net::Address> earlier;   // that were slow, and may yet work
    TimeNs patient_until = 0;            // with `tunnel`
    std::optional<NodeId> node;          // once the tunnel is open
    std::string failure = "no answer";
    TimeNs tried_at = 0;
    DurationNs pause = 0;  // after that
    rt::Backoff pauses{kRetryPeriod, kTunnelPauseMax};
  };

  std::vector<GatewayUrl> known() const;
  Gateway* owner_of(const net::Address& tunnel);
  // Counts an attempt, unless the last one is too recent.
  bool may_try(Gateway& gateway, DurationNs pause_max) const;
  void use(const std::string& url, DurationNs pause_max);
  void prefer(Gateway& gateway, const net::Address& tunnel, std::optional<NodeId> node) const;
  bool lacks_path(const NodeId& node) const;
  void enter(const std::string& url, const net::Route& route);
  void opened(const net::Address& tunnel, const NodeId& node);
  void closed(const net::Address& tunnel, const Error& why);
  // False if the peer's connection needs no further care.
  bool look_after(const NodeId& peer);
  void upkeep();

  Host& host_;
  net::Tunnels* tunnels_;  // null if the socket has none
  Finder finder_;
  std::map<std::string, Gateway> gateways_;  // by URL
  std::set<NodeId> indirect_;                // peers in a tunnel, and relayed ones that have a URL
  rt::Timer upkeep_{host_.executor, [this] { upkeep(); }};
};

}  // namespace aspen::relay
