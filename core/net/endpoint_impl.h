// What stands behind an Endpoint that speaks QUIC.
//
// Packets are routed by connection id to links (receive), links that have something to tell are delivered
// in the turn's ready work, links that have something to send are flushed together at the turn's end:
//
//   socket readable -> receive -> deliver (user callbacks) -> flush (packets of all links, one send)
//
// Only deliver() runs user code, and it holds a reference to this object, so a callback may destroy the
// Endpoint: everything then stops at the next look at stopped().
//
// Invariants: peers_ holds at most one state per peer, never a closed one; a closed one waits in ended_ until
// its end was told. A link belongs to at most one state.
// Thread safety: none.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "core/net/accept_queue.h"
#include "core/net/closed_links.h"
#include "core/net/connection_state.h"
#include "core/net/endpoint.h"
#include "core/net/failed_attempts.h"
#include "core/net/limits.h"
#include "core/net/link.h"
#include "core/net/resolver.h"

namespace aspen::net {

class EndpointImpl final : public LinkOwner, public Paths, public std::enable_shared_from_this<EndpointImpl> {
 public:
  // `loop` is null when there is none to resolve names on.
  EndpointImpl(rt::Executor& executor, rt::Loop* loop, EndpointOptions options,
               std::unique_ptr<TlsCredentials> tls, std::unique_ptr<DatagramSocket> socket);
  ~EndpointImpl() override;

  void start();
  // The Endpoint dies: tells the peers and calls nobody any more.
  void stop();

  Result<Connection*> connect(const NodeId& peer, const std::string& address);
  Connection* find(const NodeId& peer);
  std::vector<Connection*> connections();
  Liveness liveness(const NodeId& peer);
  void set_membership(crypto::GrantChain chain);
  std::string local_address() const { return context_.local.to_string(); }
  void close(Code code, std::string_view reason, std::function<void()> done);
  void close_connection(ConnectionState& state, Code code, std::string_view reason);
  void dial_timed_out(ConnectionState& state);
  void try_spare_port(ConnectionState& state);

  // Paths; endpoint_paths.cc.
  void set_owner(PathOwner& owner) override { path_owner_ = &owner; }
  std::vector<Address> local_addresses() const override { return socket_->local_addresses(); }
  Tunnels* tunnels() override { return socket_->tunnels(); }
  std::string describe_tunnels() override {
    return path_owner_ != nullptr ? path_owner_->describe_tunnels() : "";
  }
  SocketStatus socket_status() const override { return socket_->status(); }
  std::string send_problem(const NodeId& peer) const override;
  void end_handshakes(const Address& tunnel) override;
  std::vector<Address> dialed_addresses(const NodeId& peer) const override {
    return peers_.at(peer)->dialed_addresses;
  }
  void ping_via(const Route& route) override { link_to(route.peer).ping_via(route); }
  bool dial_is_queued(const NodeId& peer) const override;
  void dial_via(const Route& route) override;
  void receive_via(const Route& route, BytesView packet) override;
  void send_raw(BytesView packet, const Address& to, const Address& source) override;
  const Route* route(const NodeId& peer) const override { return link_to(peer).route(); }
  void set_route(Route route) override {
    Link& link = link_to(route.peer);
    link.set_route(std::move(route));
  }
  TimeNs heard_at(const NodeId& peer) const override { return link_to(peer).heard_at(); }
  size_t datagrams_queued(const NodeId& peer) const override { return link_to(peer).datagrams_queued(); }
  Hash secret(const NodeId& peer) const override { return link_to(peer).secret(); }

  Endpoint* face = nullptr;
  Resolver::LookUp look_up = Address::resolve_all;  // tests replace it

 private:
  struct Deliver final : rt::Runnable {
    explicit Deliver(EndpointImpl& impl) : impl(impl) {}
    void run() override {
      auto keep = impl.shared_from_this();
      keep->deliver();
    }
    EndpointImpl& impl;
  };
  // The first packet of a dial that has passed the limits.
  struct Initial {
    Address from;
    Address arrived_at;
    Bytes packet;
    std::optional<ngtcp2_cid> original;
    std::optional<Route> route;
  };
  struct CidHash {
    using is_transparent = void;
    size_t operator()(BytesView cid) const { return std::hash<BytesView>()(cid); }
  };

  // LinkOwner.
  void add_cid(BytesView cid, Link& link) override;
  void remove_cid(BytesView cid) override;
  void add_reset_token(const ResetToken& token, Link& link) override { tokens_[token] = &link; }
  void remove_reset_token(const ResetToken& token) override { tokens_.erase(token); }
  void link_dirty(Link& link) override;
  void link_ready(Link& link) override;
  void link_closed(Link& link, Bytes packet) override;
  void link_secured(Link& link) override;
  void link_liveness(Link& link) override;
  void link_over_share(Link& link) override;
  void send_routed(const Route& route, BytesView packet) override;
  void link_hello(Link& link, Bytes frame) override;
  void link_confirmed(Link& link) override;
  void link_stream(Link& link, StreamState& stream) override;
  void link_datagram(Link& link, uint64_t subprotocol, BytesView datagram) override;
  void link_ended(Link& link) override;
  bool stopped() const override { return stopped_; }

  // Packets; endpoint_impl.cc.
  void receive(const Address& from, BytesView packet, TimeNs now);
  void receive_unknown(const Address& from, BytesView packet, const ngtcp2_version_cid& header, TimeNs now);
  void receive_refusal(const Address& to, BytesView packet);
  void accept(const Address& from, BytesView packet, const ngtcp2_pkt_hd& initial, TimeNs now);
  void begin_handshake(const Initial& initial);
  void send(const uint8_t* packet, size_t size, const Address& to, const Address& source);
  // Answers the packet that is being received.
  void reply(const uint8_t* packet, size_t size, const Address& to) {
    if (arriving_ != nullptr) return send_routed(*arriving_, as_bytes(packet, size));
    send(packet, size, to, socket_->arrived_at());
  }
  Link& adopt(std::unique_ptr<Link> link);
  void no_longer_half_open(Link& link);
  void flush();
  void flush_links();
  void deliver();
  void reap();

  // Dialing; endpoint_dial.cc.
  void redial(ConnectionState& state, const std::string& address);
  Result<> add_to_race(ConnectionState& state, const std::string& address);
  Result<> dial(ConnectionState& state, const Address& address);
  void dial_all(ConnectionState& state, const std::vector<Address>& addresses);
  void resolved(const std::string& name, const Resolver::Addresses& addresses);
  void await_answer(ConnectionState& state);
  void give_last_chance(const Link& spare);
  void take(Link& link);
  void handshake_failed(ConnectionState& state, Link& link);
  bool waits_for_relays(ConnectionState& state);
  void end_if_lost(ConnectionState& state);
  std::string describe_paths(const ConnectionState& state);

  // Peers; endpoint_peers.cc.
  Hello own_hello(const Link& link) const;
  void refuse(Link& link, const Error& why);
  ConnectionState* claim(Link& link);
  void attach(ConnectionState& state, Link& link);
  void connected(ConnectionState& state);
  ConnectionState& add_peer(const NodeId& peer);
  // Ends a state that has no open link. Its end is told from deliver().
  void end_state(ConnectionState& state, Error why);
  void tell_ends();
  // Closes the largest connections of each ticket that is over its share of memory.
  void evict();
  const Subprotocol* subprotocol(uint64_t id) const;
  Link& link_to(const NodeId& peer) const { return *peers_.at(peer)->link; }

  rt::Executor& executor_;
  rt::Loop* loop_;
  EndpointOptions options_;
  std::unique_ptr<TlsCredentials> tls_;
  std::unique_ptr<DatagramSocket> socket_;
  Stateless stateless_;
  LinkContext context_;
  bool stopped_ = false;
  bool closing_ = false;
  std::vector<std::function<void()>> close_done_;

  std::unordered_map<Bytes, Link*, CidHash, std::equal_to<>> cids_;
  std::map<ResetToken, Link*> tokens_;
  std::map<uint64_t, std::unique_ptr<Link>> links_;  // by age
  uint64_t next_link_ = 0;
  std::vector<uint64_t> dead_links_;
  size_t half_open_ = 0;  // accepted links without an accepted hello
  AcceptQueue accepts_{executor_};
  crypto::VerifiedChains verified_;
  ClosedLinks closed_links_;
  UnconnectedPeers unconnected_;
  std::deque<Address> strangers_;  // the last few senders of packets that belong to no connection
  FailedAttempts failed_;          // by socket address and by key
  std::map<NodeId, std::unique_ptr<ConnectionState>> peers_;
  std::vector<std::unique_ptr<ConnectionState>> ended_;
  ShareBudget buffers_{options_.connections_bytes_max};
  ShareBudget memory_{options_.connections_bytes_max};
  ShareBudget requests_{limits::kRequestsBytesMax};
  std::vector<ShareHold> over_share_;  // one for each ticket that evict() has to look at
  std::unique_ptr<Resolver> resolver_;
  PathOwner* path_owner_ = nullptr;
  const Route* arriving_ = nullptr;  // of the relayed packet that is being received
  bool relayed_in_flush_ = false;

  rt::List<Link, LinkReadyTag> ready_;
  rt::List<Link, LinkDirtyTag> dirty_;
  rt::List<Link, LinkBlockedTag> blocked_;  // until the socket is writable
  Deliver deliver_{*this};
  rt::Deferred flush_{[this] { flush(); }};
};

}  // namespace aspen::net
