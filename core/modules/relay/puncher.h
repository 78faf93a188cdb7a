// Moves relayed and tunnelled connections to UDP by coordinated hole punching (RFC 5128, section 3.3).
//
// The two ends exchange their addresses over the relayed connection, and then both knock at the other's.
// Outgoing knocks open the sender's NAT for the incoming ones. An end moves to the first address from which
// its knock is answered. A knock from an address that was not offered is returned too: that is the port which
// a symmetric NAT has chosen.
//
// A silent connection knocks too, without offers. That finds a peer whose address has changed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/relay/neighbours.h"
#include "core/rt/backoff.h"

namespace aspen::relay {

class Puncher {
 public:
  Puncher(Host& host, Neighbours& neighbours) : host_(host), neighbours_(neighbours) {}

  // The peer's connection has begun on a relay or in a tunnel, or moved to one.
  void relayed(const NodeId& peer);
  void connected(const NodeId& peer) { target_for(peer); }
  // Knocks once at each known address of a silent peer.
  void seek(const NodeId& peer);
  void forget(const NodeId& peer);
  void receive(net::Connection& from, const Punch& message);
  void receive_knock(BytesView packet, const net::Address& from, const net::Address& arrived_at);

 private:
  struct Target {
    Target(Puncher& owner, const NodeId& node);
    const NodeId peer;
    const Hash secret;
    const Bytes token;
    size_t attempts = 0;
    // The current attempt, or the last one.
    TimeNs ends_at = 0;
    uint64_t nonce = 0;
    bool has_offer = false;
    std::vector<net::Address> addresses;
    uint64_t seek_nonce = 0;
    std::optional<net::Address> began_at;
    std::optional<net::Address> knocked_from;
    TimeNs next_at = 0;
    rt::Backoff pause{kPunchPauseMin, kPunchPauseMax};
    TimeNs direct_since = kNever;
    rt::Timer timer;
  };

  bool wants_udp(const NodeId& peer) const;
  Target& target_for(const NodeId& peer);
  void move_to(Target& target, const net::Address& address, const net::Address& source);
  void begin(Target& target);
  void advance(Target& target);
  void offer(const Target& target, bool answer);
  void add_address(Target& target, const net::Address& address);
  void knock(const Target& target, bool answer, uint64_t nonce, const net::Address& to,
             const net::Address& source = {});

  Host& host_;
  Neighbours& neighbours_;
  std::map<NodeId, Target> targets_;
  std::map<Bytes, Target*, std::less<>> by_token_;
};

}  // namespace aspen::relay
