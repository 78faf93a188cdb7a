// Nodes that share a secret find each other at listed addresses, and either find their cluster or agree on
// who founds it (forming_protocol.h). The secret is the seed of the network's root key, so each node makes
// its own ticket, and the hello refuses every other node.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/platform.h"
#include "core/module/exchange.h"
#include "core/module/node_options.h"
#include "core/module/peer_table.h"
#include "core/node/forming_protocol.h"

namespace aspen::node {

// A new one with every role, and with the addresses of `options.ticket` if there is one.
// Errors: INVALID_ARGUMENT or LIMIT_EXCEEDED, also about `expect` and `peers`.
Result<crypto::Ticket> ticket_of_secret(const NodeOptions& options);

class Forming {
 public:
  using Peers = std::vector<crypto::TicketPeer>;
  struct Node {
    std::function<Peers()> members;   // of the cluster, as far as this node knows of one
    std::function<bool()> candidate;  // as Tell::candidate
    Home* home = nullptr;             // null on a client
  };

  // All outlive it.
  Forming(const module::Context& context, const NodeOptions& options, Node node);

  net::Subprotocol subprotocol();
  // Returns the members once a node knows them, or none when this node has been chosen to found the cluster.
  // Errors: the task's, with whom it is waiting for; INVALID_ARGUMENT; IO.
  rt::Task<Result<Peers>> settle(rt::Cx& cx);
  // Asks each node in reach once, and returns the members if one knows them.
  rt::Task<Result<Peers>> look(rt::Cx& cx);
  // Connects to the nodes at the listed addresses.
  rt::Task<Result<>> meet_all(rt::Cx& cx);
  // Whether the node is connected and has been heard lately. A connection outlives its peer's crash by
  // seconds.
  bool hears(const NodeId& node) const;
  // Who was met at each listed address; zeros: nobody.
  Peers listed() const;
  // Some of the nodes that answered the last look, for a mesh without members.
  const Peers& met() const { return met_; }

 private:
  using Tells = std::map<NodeId, forming::Tell>;
  struct Listed {
    std::string address;
    std::optional<NodeId> node = {};
    std::string trouble = "does not answer";  // empty while it is connected
  };

  rt::Task<Result<>> meet(rt::Cx& cx, Listed& listed);
  rt::Task<Result<Tells>> ask_all(rt::Cx& cx, forming::Ask ask);
  rt::Task<Result<Peers>> look(rt::Cx& cx, Tells& tells);
  rt::Task<Result<std::optional<NodeId>>> propose(rt::Cx& cx, const Tells& seen);
  bool is_quorum(const Tells& tells, bool granted) const;
  std::string describe(const Tells& tells) const;
  Result<forming::Tell> answer(const forming::Ask& ask);
  Result<> load_votes();
  Result<> save_votes(const forming::Votes& votes);

  const module::Context context_;
  const Node node_;
  const uint32_t expect_;
  const bool restores_;
  std::vector<Listed> listed_;
  Bytes terms_;
  Peers met_;
  std::unique_ptr<journal::File> file_;
  uint64_t file_end_ = 0;
  forming::Votes votes_;
  module::Responder responder_;
};

}  // namespace aspen::node
