// Finds a tunnel or a relayed path to a peer, when a dial gets no answer or when a connection falls silent.
//
// A dial races one handshake per path. A silent connection sends a round of probes, one per path, ever
// more rarely. The peer moves to the path of a round's first probe and answers on it, and then this side
// moves too. Probes carry a proof, so no third node can redirect a connection. A peer that was
// only paused finds old probes, and stays on its path.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/relay/forwarder.h"
#include "core/modules/relay/gateways.h"
#include "core/modules/relay/neighbours.h"
#include "core/modules/relay/puncher.h"

namespace aspen::relay {

class Pathfinder {
 public:
  // `moved` runs after a connection has moved to a relay or a tunnel.
  Pathfinder(Host& host, Neighbours& neighbours, Forwarder& forwarder, Gateways& gateways, Puncher& puncher,
             std::function<void(const NodeId&)> moved)
      : host_(host),
        neighbours_(neighbours),
        forwarder_(forwarder),
        gateways_(gateways),
        puncher_(puncher),
        moved_(std::move(moved)) {}

  void dial_began(const NodeId& peer);
  std::string describe_dial(const NodeId& peer) const;
  // Forgets the peer's dial or connection.
  void forget(const NodeId& peer) { searches_.erase(peer); }
  void liveness_changed(const net::Connection& connection);
  // Asks the peer to move to this route.
  void propose(const net::Route& route) { send_probe(route, false, ++search_for(route.peer).sent); }
  void receive(const net::Route& route, const Probe& probe);
  void receive(const net::Route& route, const Refusal& refusal);

 private:
  using Relays = std::vector<NodeId>;
  struct Attempt {
    Relays relays;
    std::optional<Refusal::Reason> refused = {};
  };
  struct Search {
    Search(Pathfinder& owner, const NodeId& peer)
        : timer(owner.host_.executor, [&owner, peer] { owner.advance(peer); }) {}
    TimeNs began = 0;
    TimeNs tunnels_from = 0;
    size_t member_turn = 0;
    TimeNs probed_since = 0;  // the first and the last of the peer's current run of probes
    TimeNs probed_at = 0;
    std::vector<Attempt> attempts;  // of a dial
    // The latest round of probes that was sent, that was answered, and that the peer sent.
    uint64_t sent = 0;
    uint64_t answered = 0;
    uint64_t received = 0;
    rt::Timer timer;
  };

  Search& search_for(const NodeId& peer) { return searches_.try_emplace(peer, *this, peer).first->second; }
  std::vector<Relays> candidates(const NodeId& peer, bool two_hops);
  void add_members(const NodeId& peer, bool two_hops, std::vector<Relays>& paths);
  bool should_move(const net::Route& route, const Probe& probe);
  DurationNs allowance() const;
  void advance(NodeId peer);
  Bytes proof(const net::Route& route, bool outgoing, bool answer, uint64_t round) const;
  void send_probe(const net::Route& route, bool answer, uint64_t round);

  Host& host_;
  Neighbours& neighbours_;
  Forwarder& forwarder_;
  Gateways& gateways_;
  Puncher& puncher_;
  std::function<void(const NodeId&)> moved_;
  std::map<NodeId, Search> searches_;
};

}  // namespace aspen::relay
