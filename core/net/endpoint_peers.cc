// The part of EndpointImpl that knows peers: the hello, which of two connections stays, and the subprotocols.
#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/net/endpoint_impl.h"
namespace aspen::net {

ConnectionState& EndpointImpl::add_peer(const NodeId& peer) {
  auto& slot = peers_[peer];
  slot = std::make_unique<ConnectionState>(*this, peer, executor_);
  return *slot;
}

// Which link carries a connection.

void EndpointImpl::attach(ConnectionState& state, Link& link) {
  state.wait.disarm();
  state.race.finish(&link);
  if (Link* old = std::exchange(state.link, &link); old != nullptr) {
    old->connection = nullptr;
    old->close(Error(Code::CANCELLED, "gave way to another connection to the peer"), kWireDuplicate, {});
  }
  link.connection = &state;
}

// The state that an accepted link, whose hello is good, shall carry; null when the link was closed in favour
// of another.
//
// Two nodes that dial each other at once must not each drop the other's connection. The one with the smaller
// id decides, when the larger one's hello arrives: if its own dial has got through TLS, it refuses the
// incoming one, and its own hello is on its way; if not, it takes the incoming one and drops its own, whose
// hello it then never sends. The larger one takes whatever comes.
//
// A peer that dials although this node thinks it is connected has lost that connection: it restarted, or
// closed it and the notice was lost. The new one replaces the old one.
ConnectionState* EndpointImpl::claim(Link& link) {
  const NodeId& peer = *link.peer();
  auto known = peers_.find(peer);
  if (known == peers_.end()) {
    ConnectionState& state = add_peer(peer);
    attach(state, link);
    return &state;
  }
  ConnectionState& state = *known->second;
  bool smaller = tls_->id() < peer;
  bool own_dial = state.link != nullptr && state.link->dialed();
  bool wins = state.current_phase == ConnectionPhase::connected
                  ? link.created_at() <= state.connected_at
                  : own_dial && state.link->phase() == LinkPhase::secured;
  if (smaller && own_dial && wins) {
    link.close(Error(Code::CANCELLED, "gave way to this node's own dial"), kWireDuplicate, {});
    return nullptr;
  }
  if (state.current_phase == ConnectionPhase::connecting) {
    attach(state, link);
    return &state;
  }
  state.link->close(
      Error(Code::CONNECTION_LOST, fmt::format("node {} has connected anew", peer.short_string())),
      kWireDuplicate, {});
  ConnectionState& fresh = add_peer(peer);
  attach(fresh, link);
  return &fresh;
}

// The hello.

Hello EndpointImpl::own_hello(const Link& link) const {
  Hello hello;
  hello.network = options_.network;
  hello.membership = options_.membership;
  for (const Subprotocol& s : options_.subprotocols) {
    hello.subprotocols.push_back({s.id, s.version_min, s.version_max});
  }
  hello.subprotocols.push_back({kLargePacketsSubprotocol, kLargeDatagramsVersion,
                                options_.trains ? kTrainsVersion : kLargeDatagramsVersion});
  std::ranges::sort(hello.subprotocols, {}, &SubprotocolVersions::id);
  hello.reset_token = link.own_reset_token();
  return hello;
}

void EndpointImpl::set_membership(crypto::GrantChain chain) {
  options_.membership = std::move(chain);
  const Error why(Code::CONNECTION_LOST, "the node has taken a new ticket");
  for (auto& [age, link] : links_) {
    if (link->phase() == LinkPhase::secured) link->close(why, to_wire(why.code), why.message);
  }
}

void EndpointImpl::refuse(Link& link, const Error& why) {
  if (!link.dialed()) {
    failed_.add(link.remote().to_string(), executor_.now());
    if (why.code != Code::OVERLOADED) failed_.add(link.peer()->to_string(), executor_.now());
  }
  log(LogLevel::info, "net: refused {}: {}", link.where(), why.to_string());
  link.close(why, to_wire(why.code), why.message);
}

void EndpointImpl::link_secured(Link& link) {
  if (!link.dialed()) return;
  if (link.path().spare_port() != 0 && !ASPEN_MUTANT("net-spare-port-first")) return give_last_chance(link);
  take(link);
}

// For a dialed link that has proved the peer's key.
void EndpointImpl::take(Link& link) {
  if (const ConnectionState& state = *link.connection; state.connected()) {
    // A peer that has restarted there answers with a stateless reset.
    state.link->ping_via(link.path().route());
    const bool same_way = state.link->dialed() && state.link->path().goes_to(link.remote());
    if (same_way && link.path().spare_port() != 0 && state.liveness() == Liveness::unreachable)
      state.link->use_port(link.path().spare_port());
    return link.close(Error(Code::CANCELLED, "the peer has a connection"), kWireDuplicate, {});
  }
  attach(*link.connection, link);
  link.send_hello(encode_hello(own_hello(link)), false);
}

void EndpointImpl::link_hello(Link& link, Bytes frame) {
  if (!link.dialed() && !failed_.allows(link.peer()->to_string(), executor_.now())) {
    return refuse(link, Error(Code::OVERLOADED, "too many failed connection attempts; try again later"));
  }
  if (link.path().relayed() && link.route()->peer != *link.peer()) {
    return refuse(link, Error(Code::WRONG_PEER, "the relay named another node as the sender"));
  }
  Result<Hello> hello = decode_hello(frame);
  if (!hello) return refuse(link, hello.error());
  Hello ours = own_hello(link);
  Result<Acceptance> acceptance =
      accept_hello(ours, *hello, *link.peer(), executor_.env().wall_now(), &verified_);
  if (!acceptance) return refuse(link, acceptance.error());
  if (options_.admit) {
    const Result<> admitted = options_.admit(*link.peer(), acceptance->membership, link.dialed());
    if (!admitted) return refuse(link, admitted.error());
  }
  if (const Share share = acceptance->membership.share; !link.dialed() && !peers_.contains(*link.peer())) {
    ShareUse use{.used = peers_.size(), .capacity = options_.connections_max};
    for (const auto& [id, peer] : peers_) use.held += peer->acceptance.membership.share == share ? 1 : 0;
    if (const Result<> room =
            check_share(share, use, "connections (connections in that node's ASPEN_LIMITS)");
        !room)
      return refuse(link, room.error());
  }
  ConnectionState* state = link.dialed() ? link.connection : claim(link);
  if (state == nullptr) return;
  state->acceptance = *std::move(acceptance);
  const Share share = state->membership().share;
  state->requests = requests_.open(share);
  link.count_against(buffers_.open(share), memory_.open(share));
  link.set_peer_reset_token(hello->reset_token);
  link.admit();
  const auto& versions = state->acceptance.versions;
  if (const auto large = versions.find(kLargePacketsSubprotocol); large != versions.end())
    link.allow_large_packets(large->second);
  if (link.dialed()) {
    link.finish_hello();
    connected(*state);
  } else {
    link.send_hello(encode_hello(ours), true);
  }
}

void EndpointImpl::link_confirmed(Link& link) {
  if (!link.dialed() && link.connection != nullptr) connected(*link.connection);
}

void EndpointImpl::connected(ConnectionState& state) {
  Link& link = *state.link;
  state.was_dialed = link.dialed();
  link.establish();
  no_longer_half_open(link);
  state.current_phase = ConnectionPhase::connected;
  state.connected_at = executor_.env().now();
  state.announced = true;
  state.address = link.where();
  unconnected_.connected(state.peer_id);
  log(LogLevel::debug, "net: connected to node {} at {}", state.peer_id.short_string(), state.address);
  if (path_owner_ != nullptr) path_owner_->connected(state.peer_id);
  if (options_.on_connected) executor_.contained([&] { options_.on_connected(state); });
}

// Subprotocols.

const Subprotocol* EndpointImpl::subprotocol(uint64_t id) const {
  auto found = std::ranges::find(options_.subprotocols, id, &Subprotocol::id);
  return found == options_.subprotocols.end() ? nullptr : &*found;
}

void EndpointImpl::link_stream(Link& link, StreamState& stream) {
  const Subprotocol* target = subprotocol(stream.subprotocol());
  std::optional<uint32_t> version = link.connection->version(stream.subprotocol());
  if (target == nullptr || !target->on_stream || !version) {
    return link.reset_stream(stream, Error(Code::UNSUPPORTED, fmt::format("subprotocol {} is not served here",
                                                                          stream.subprotocol())));
  }
  crypto::Roles missing = target->required_roles & ~link.connection->acceptance.membership.roles;
  if (missing != 0) {
    return link.reset_stream(stream, Error(Code::PERMISSION_DENIED,
                                           fmt::format("subprotocol {} needs roles ({}) that the peer "
                                                       "does not have",
                                                       stream.subprotocol(), crypto::role_names(missing))));
  }
  stream.subprotocol_version = *version;
  executor_.contained([&] { target->on_stream(stream); });
}

void EndpointImpl::link_datagram(Link& link, uint64_t id, BytesView datagram) {
  const Subprotocol* target = subprotocol(id);
  if (link.connection == nullptr || target == nullptr || !target->on_datagram) return;
  if ((target->required_roles & ~link.connection->acceptance.membership.roles) != 0) return;
  executor_.contained([&] { target->on_datagram(*link.connection, datagram); });
}

// Shares of memory.

void EndpointImpl::link_over_share(Link& link) {
  const auto same = [&link](const ShareHold& ticket) { return ticket.same_ticket(link.memory()); };
  if (std::ranges::none_of(over_share_, same)) over_share_.push_back(link.memory().another());
  if (!stopped_) executor_.schedule(deliver_);
}

// Withholding credit instead could deadlock: half-received frames would wait for each other's memory.
void EndpointImpl::evict() {
  for (const ShareHold& ticket : std::exchange(over_share_, {})) {
    const auto bytes = [&ticket](const auto& entry) {
      const ShareHold& memory = entry.second->memory();
      return memory.same_ticket(ticket) ? memory.bytes() : 0;
    };
    while (!ticket.has_space() && !links_.empty()) {
      const auto largest = std::ranges::max_element(links_, {}, bytes);
      if (bytes(*largest) == 0) break;
      const Error why = ticket.refusal("connection memory");
      largest->second->discard_received();
      largest->second->close(why, to_wire(why.code), why.message);
    }
  }
}

// Ends.

Connection* EndpointImpl::find(const NodeId& peer) {
  auto found = peers_.find(peer);
  if (found == peers_.end() || found->second->current_phase != ConnectionPhase::connected) return nullptr;
  return found->second.get();
}

Liveness EndpointImpl::liveness(const NodeId& peer) {
  const Connection* connection = find(peer);
  return connection != nullptr ? connection->liveness() : unconnected_.of(peer, executor_.now());
}

std::vector<Connection*> EndpointImpl::connections() {
  std::vector<Connection*> out;
  for (auto& [id, state] : peers_) {
    if (state->current_phase == ConnectionPhase::connected) out.push_back(state.get());
  }
  return out;
}

void EndpointImpl::end_state(ConnectionState& state, Error why) {
  state.current_phase = ConnectionPhase::closed;
  unconnected_.ended(state.peer_id, why, executor_.now());
  state.why = std::move(why);
  state.wait.disarm();
  state.race.finish(nullptr);
  auto own = peers_.find(state.peer_id);
  ended_.push_back(std::move(own->second));
  peers_.erase(own);
  if (path_owner_ != nullptr) path_owner_->ended(state.peer_id);
  if (!stopped_) executor_.schedule(deliver_);
}

// Tells the ends whose links have delivered everything else.
void EndpointImpl::tell_ends() {
  if (!ended_.empty() && ASPEN_BUGGIFY("net-ends-later")) return executor_.schedule(deliver_);
  for (size_t i = 0; i < ended_.size();) {
    if (ended_[i]->link != nullptr) {
      ++i;
      continue;
    }
    std::unique_ptr<ConnectionState> state = std::move(ended_[i]);
    ended_.erase(ended_.begin() + static_cast<ptrdiff_t>(i));
    if (!state->announced || !options_.on_disconnected) continue;
    executor_.contained([&] { options_.on_disconnected(*state, *state->why); });
    if (stopped_) return;
  }
}

void EndpointImpl::close_connection(ConnectionState& state, Code code, std::string_view reason) {
  if (state.current_phase == ConnectionPhase::closed) return;
  Error why(code, fmt::format("closed here: {}", reason));
  if (state.link == nullptr) return end_state(state, std::move(why));
  state.link->discard_received();
  state.link->close(std::move(why), to_wire(code), reason);
}

void EndpointImpl::close(Code code, std::string_view reason, std::function<void()> done) {
  if (done) close_done_.push_back(std::move(done));
  if (!closing_) {
    closing_ = true;
    // Relayed peers are told first, while the connections to their relays are open.
    for (Connection* connection : connections()) {
      if (link_to(connection->peer()).path().relayed()) connection->close(code, reason);
    }
    if (relayed_in_flush_) flush();
    while (!peers_.empty()) close_connection(*peers_.begin()->second, code, reason);
    for (auto& [age, link] : links_) link->close(Error(code, std::string(reason)), to_wire(code), reason);
    socket_->flush();
  }
  executor_.schedule(deliver_);
}

}  // namespace aspen::net
