// Finds a cluster again when other nodes have its members' addresses, and notices a second cluster.
//
// A dial that reaches the wrong key is repeated for that key. The node is a successor if the hello proves a
// member's grant, and its roster has the node itself and, as a member or a removed one, a member known here.
// The grant alone is not enough: a shared secret gives the same network id to every cluster founded from it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/protocol.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"

namespace aspen::node {

// A node is dialed by its key, which only the refusal of a wrong one reveals (core/net/tls.cc).
std::optional<NodeId> node_reached(const Error& refusal);

// False if the rosters cannot be of one cluster, at whatever times they were taken.
bool may_be_one_cluster(const Roster& one, const Roster& other);

class Successors {
 public:
  struct Node {
    std::function<Roster()> roster;  // without members unless this node is a working member
    std::function<std::vector<crypto::TicketPeer>()> voters;  // whom it sends requests to
    std::function<void(const NodeId&, const std::string& address)> learn;
    std::function<bool()> is_opening = [] { return false; };  // as a member, which it may yet become
  };

  // The context's parts outlive it.
  Successors(const module::Context& context, Node node);

  net::Subprotocol subprotocol();

  // For each connection or dial that ends. Returns the error for the requests that waited for it: WRONG_PEER
  // only once the node at that address is known to be no successor.
  Error on_disconnected(net::Connection& connection, const Error& why);
  // Examines the node in the background, once it is connected. If no known voter is connected by then, a
  // successor's voters are learnt. False if that address was examined a moment ago.
  bool consider(const crypto::TicketPeer& peer);
  // While no known voter is connected, considers one of the other connected nodes a second. The voters may
  // all have left before this node heard of their successors.
  void consider_neighbours();
  bool reaches_a_voter() const;
  // Errors: WRONG_PEER if another cluster has had all voters' addresses for a while, and no relay leads to a
  // voter. A single dial cannot tell that: where relays are known, it only times out.
  Result<> check_not_replaced() const;

  // On a member: compares rosters with connected members that it does not list. Runs until cancelled.
  rt::Task<Result<>> watch(rt::Cx& cx);
  // As module::Host::second_cluster.
  std::string second_cluster() const;

 private:
  struct Examined {
    NodeId node;
    TimeNs again_at = 0;  // kNever while it is examined
    Result<> verdict = {};
    std::optional<Error> dial_error = {};
  };

  struct Replaced {
    TimeNs since = 0;
    TimeNs seen_at = 0;
    std::string message = {};
  };

  void note_replaced(const NodeId& voter, std::string message);
  rt::Task<Result<>> examine(rt::Cx& cx, crypto::TicketPeer peer);
  // Errors, whose messages continue "the node ...": WRONG_PEER; UNAVAILABLE if it may yet become a successor.
  rt::Task<Result<Roster>> roster_of(rt::Cx& cx, crypto::TicketPeer peer);
  void note_second_cluster(const crypto::TicketPeer& peer);

  const module::Context context_;
  const Node node_;
  module::Responder responder_;
  std::map<std::string, Examined> examined_;  // by address
  std::map<NodeId, Replaced> replaced_;       // by voter
  std::string second_cluster_;
  TimeNs second_cluster_until_ = 0;
  TimeNs log_at_ = 0;
  TimeNs neighbour_at_ = 0;
  size_t neighbour_turn_ = 0;
};

}  // namespace aspen::node
