// What directly connected peers say about this node, and which of them are its relays.
//
// A node stays connected to kHomeRelays relays and names them in its record, so that anybody can reach it
// through them. Nothing is sent until the mesh has a relay or somebody calls survey().
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>

#include "core/modules/relay/host.h"
#include "core/modules/relay/protocol.h"

namespace aspen::relay {

class Neighbours {
 public:
  explicit Neighbours(Host& host) : host_(host), upkeep_(host.executor, [this] { upkeep(); }) {}

  // Asks peers where they see this node and whether they are relays. True when all of them have answered.
  bool survey();
  void ask(const NodeId& peer);
  mesh::NatClass nat() const;
  // Without duplicates.
  std::vector<std::string> observed_addresses() const;
  const std::vector<NodeId>& homes() const { return homes_; }
  // As many as it should have.
  bool has_homes() const {
    return homes_.size() >= std::min(homes_wanted(), host_.directory.relays().size());
  }
  // The directly connected relays, homes first.
  std::vector<NodeId> relays() const;
  bool knows_relays() const;
  // The directly connected members that answer, and that have not refused to forward to such a peer.
  std::vector<NodeId> members_towards(const NodeId& peer) const;
  void note_refusal(const NodeId& member, const NodeId& peer);
  // Those that have no connection, once per kUpkeepPeriod.
  void dial_members();
  // The other relays that this peer has last named.
  std::vector<RelayHint> hints_of(const NodeId& peer) const;
  // Sends an Observed, whose hints begin with `first`.
  void answer(net::Connection& to, const std::optional<NodeId>& first) const;
  // Dials up to `count` relays that are not connected, other ones each time, once per kUpkeepPeriod.
  void dial_relays(size_t count);

  void relays_changed();
  // A connection has begun, ended or changed its path.
  void connection_changed(const NodeId& peer);
  void receive(net::Connection& from, const Observe& message);
  void receive(net::Connection& from, const Observed& message);

 private:
  struct Observer {
    TimeNs ask_at = 0;
    bool answered = false;
    bool relay = false;
    std::optional<net::Address> sees;
    std::vector<RelayHint> hints;
  };

  size_t homes_wanted() const { return host_.settings.nat == mesh::NatClass::open ? 0 : kHomeRelays; }
  std::vector<RelayHint> hints(const std::optional<NodeId>& first) const;
  void dial_hints();
  void upkeep();

  Host& host_;
  std::map<NodeId, Observer> observers_;
  std::vector<NodeId> homes_;
  std::set<NodeId> refuse_clients_;  // members
  TimeNs dial_members_at_ = 0;
  NodeId last_dialed_ = host_.self;
  TimeNs dial_at_ = 0;
  mutable std::vector<net::Address> local_;  // read when first needed after an observation changed
  rt::Timer upkeep_;
};

}  // namespace aspen::relay
