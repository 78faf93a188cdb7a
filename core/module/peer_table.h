// Where other nodes are reached, and the connections to them, shared by all modules.
//
// The node's own id gives an in-process connection with the same interface, so a module needs no second code
// path for local delivery or for an embedded node.
//
//   ASPEN_CO_TRY(net::Connection * connection, co_await peers.connect(cx, node));
//   ASPEN_CO_TRY(net::Stream * stream, connection->open_stream(module::kRpc));
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/crypto/ticket.h"
#include "core/module/module.h"
#include "core/rt/oneshot.h"

namespace aspen::module {

class Loopback;

class PeerTable {
 public:
  using Members = std::function<std::vector<crypto::TicketPeer>()>;

  PeerTable(rt::Executor& executor, const Identity& identity, Members members, Members data_members = {});
  // For the modules of a named store: the same connections, whose streams `open` directs to that store.
  using Open = std::function<Result<net::Stream*>(net::Connection&, uint64_t subprotocol)>;
  PeerTable(PeerTable& shared, Open open);
  ~PeerTable();

  // Connection::open_stream, for a module that is made for each store.
  Result<net::Stream*> open_stream(net::Connection& connection, uint64_t subprotocol) const {
    return open_ ? open_(connection, subprotocol) : connection.open_stream(subprotocol);
  }

  // Null unless connected and reachable. Do not keep the pointer across a suspension.
  net::Connection* find(const NodeId& node);
  // The established connections to other nodes, by id.
  std::vector<net::Connection*> connections();
  // These three are as net::Endpoint's.
  net::Connection* find_open(const NodeId& node);
  std::vector<net::Connection*> open_connections();
  net::Liveness liveness(const NodeId& node);
  bool is_silent(const NodeId& node) { return liveness(node) != net::Liveness::answering; }
  // Starts to connect; Module::on_connected or on_disconnected follows. All known addresses of the node
  // are raced. Requires: find(node) is null. Errors: UNAVAILABLE (no address is known), and
  // those of Endpoint::connect.
  Result<> dial(const NodeId& node);
  // find(), or one dial and its outcome, which takes at most limits::kHandshakeTimeout.
  rt::Task<Result<net::Connection*>> connect(rt::Cx& cx, NodeId node);

  // The members that this node stays connected to, without itself: on a member all, on a client those that
  // hold the default store.
  std::vector<crypto::TicketPeer> members() const;
  // Also on a client with the data members, which come last. For logs, blobs and named stores.
  std::vector<crypto::TicketPeer> all_members() const;
  bool is_data_member(const NodeId& node) const;
  // The address that this node was configured to advertise; empty when peers have to observe it.
  const std::string& own_address() const { return own_address_; }
  // For the mesh, which bounds their number. No addresses: forgets the node.
  void set_addresses(const NodeId& node, std::vector<std::string> addresses);

  // For the node. `endpoint` is null when there is no network.
  void attach(net::Endpoint* endpoint, std::string own_address, std::vector<net::Subprotocol> subprotocols);
  void on_connected(net::Connection& connection);
  void on_disconnected(net::Connection& connection, const Error& why);
  // Closes the in-process streams, with their callbacks, and lets go of the endpoint.
  void close();

 private:
  void wake(const NodeId& node, const Result<>& outcome);

  rt::Executor& executor_;
  const Identity& identity_;
  Members members_;
  Members data_members_;
  PeerTable* shared_ = nullptr;
  Open open_;
  net::Endpoint* endpoint_ = nullptr;
  std::string own_address_;
  std::unique_ptr<Loopback> loopback_;
  std::map<NodeId, std::vector<std::string>> addresses_;
  std::multimap<NodeId, rt::Oneshot<Result<>>*> waiting_;
};

}  // namespace aspen::module
