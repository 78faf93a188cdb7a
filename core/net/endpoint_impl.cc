#include "core/net/endpoint_impl.h"

#include <ngtcp2/ngtcp2_crypto.h>

#include <algorithm>
#include <cstring>
#include <set>

#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/net/limits.h"
#include "core/net/quic.h"
namespace aspen::net {

EndpointImpl::EndpointImpl(rt::Executor& executor, rt::Loop* loop, EndpointOptions options,
                           std::unique_ptr<TlsCredentials> tls, std::unique_ptr<DatagramSocket> socket)
    : executor_(executor),
      loop_(loop),
      options_(std::move(options)),
      tls_(std::move(tls)),
      socket_(std::move(socket)),
      stateless_(*options_.key, executor.env()),
      context_{executor_, *this,
               *tls_,     stateless_,
               *socket_,  socket_->local_address(),
               options_,  options_.handshake_timeout} {}

EndpointImpl::~EndpointImpl() = default;

Result<> check(const EndpointOptions& options) {
  if (options.key == nullptr) return fail(Code::INVALID_ARGUMENT, "an endpoint needs a key");
  if (options.subprotocols.size() >= limits::kSubprotocolsMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} subprotocols; at most {}", options.subprotocols.size(),
                limits::kSubprotocolsMax - 1);
  }
  std::set<uint64_t> ids{kLargePacketsSubprotocol};
  for (const Subprotocol& s : options.subprotocols) {
    if (!ids.insert(s.id).second) return fail(Code::INVALID_ARGUMENT, "subprotocol {} is given twice", s.id);
    if (s.version_min > s.version_max) {
      return fail(Code::INVALID_ARGUMENT, "subprotocol {} has versions {} to {}", s.id, s.version_min,
                  s.version_max);
    }
  }
  if (options.idle_timeout <= 0 || options.keep_alive <= 0 || options.handshake_timeout <= 0) {
    return fail(Code::INVALID_ARGUMENT, "an endpoint's timeouts must be positive");
  }
  return {};
}

void EndpointImpl::start() {
  auto readable = [this] {
    // A node that is behind reads on. One acknowledgement then covers more, and its timers see what has come.
    constexpr int kCatchUpBatches = 32;
    for (int left = executor_.lateness() >= rt::Lateness::kFirstStep ? kCatchUpBatches : 1; left > 0;
         --left) {
      const TimeNs now = executor_.env().now();
      const uint64_t before = accepts_.packets();
      socket_->receive([this, now](const Address& from, BytesView packet) { receive(from, packet, now); });
      if (accepts_.packets() - before < AcceptQueue::kBusyPackets) break;
    }
  };
  auto writable = [this] {
    while (Link* link = blocked_.pop_front()) link_dirty(*link);
  };
  socket_->set_callbacks(readable, writable);
  socket_->on_refusal(std::bind_front(&EndpointImpl::receive_refusal, this));
}

void EndpointImpl::stop() {
  stopped_ = true;
  path_owner_ = nullptr;
  for (auto& [age, link] : links_) {
    link->close(Error(Code::SHUTDOWN, "the endpoint is closed"), to_wire(Code::SHUTDOWN),
                "the node is closing");
  }
  socket_->flush();
}

// Routing.

void EndpointImpl::add_cid(BytesView cid, Link& link) {
  cids_.insert_or_assign(Bytes(cid), &link);
}

void EndpointImpl::remove_cid(BytesView cid) {
  if (auto found = cids_.find(cid); found != cids_.end()) cids_.erase(found);
}

void EndpointImpl::send(const uint8_t* packet, size_t size, const Address& to, const Address& source) {
  if (size == 0) return;
  std::memcpy(socket_->reserve(), packet, size);
  socket_->commit_from(size, to, source);
  executor_.at_turn_end(flush_);
}

void EndpointImpl::receive(const Address& from, BytesView packet, TimeNs now) {
  if (stopped_ || packet.empty() || ASPEN_BUGGIFY("net-packet-ignored")) return;
  accepts_.count_packet();
  ngtcp2_version_cid header;
  int status = ngtcp2_pkt_decode_version_cid(&header, byte_data(packet), packet.size(), kCidBytes);
  if (status == NGTCP2_ERR_VERSION_NEGOTIATION) {
    if (packet.size() < NGTCP2_MAX_UDP_PAYLOAD_SIZE) return;
    uint8_t answer[kPacketBytesMax];
    return reply(answer, stateless_.negotiate_version(header, answer, sizeof answer), from);
  }
  if (status != 0) return;  // not QUIC
  if (auto found = cids_.find(as_bytes(header.dcid, header.dcidlen)); found != cids_.end()) {
    found->second->receive(arriving_ != nullptr ? found->second->remote() : from, packet, now);
    return;
  }
  if (packet.starts_with(kRawPrefix)) {
    if (path_owner_ == nullptr || arriving_ != nullptr) return;
    return path_owner_->received_raw(packet.substr(kRawPrefix.size()), from, socket_->arrived_at());
  }
  receive_unknown(from, packet, header, now);
}

// A packet that belongs to no connection: a late one, one for a connection this node had before it
// restarted, a peer's notice that it restarted itself, or a new connection.
void EndpointImpl::receive_unknown(const Address& from, BytesView packet, const ngtcp2_version_cid& header,
                                   TimeNs now) {
  BytesView cid = as_bytes(header.dcid, header.dcidlen);
  BytesView answer;
  if (closed_links_.find(cid, now, answer)) return reply(byte_data(answer), answer.size(), from);
  if (header.version == 0) {
    if (std::optional<ResetToken> token = reset_token_in(packet)) {
      if (auto found = tokens_.find(*token); found != tokens_.end()) return found->second->reset_by_peer();
    }
    constexpr size_t kStrangersMax = 32;
    if (std::ranges::count(strangers_, from) == 0) strangers_.push_back(from);
    if (strangers_.size() > kStrangersMax) strangers_.pop_front();
    uint8_t reset[kPacketBytesMax];
    return reply(reset, stateless_.reset(packet, cid, reset, sizeof reset), from);
  }
  ngtcp2_pkt_hd initial;
  if (closing_ || ngtcp2_accept(&initial, byte_data(packet), packet.size()) != 0) return;
  accept(from, packet, initial, now);
}

// The connection id in the quoted packet keeps those who are not on the path from forging this.
void EndpointImpl::receive_refusal(const Address& to, BytesView packet) {
  if (!has_short_header(packet)) return;
  for (const auto& [age, link] : links_) {
    if (link->has_sent(packet) && link->path().goes_to(to)) return link->liveness().refused();
  }
}

void EndpointImpl::accept(const Address& from, BytesView packet, const ngtcp2_pkt_hd& initial, TimeNs now) {
  if (!failed_.allows(from.to_string(), now)) return;  // the dialer repeats its packet
  if (accepts_.contains(cid_view(initial.dcid))) return;
  if (is_tunnel(from)) {
    // One handshake at a time and at a limited rate, so that strangers on TCP cannot crowd out those on UDP.
    failed_.add(from.to_string(), now);
    end_handshakes(from);
  }
  std::optional<ngtcp2_cid> original;
  if (initial.tokenlen > 0) original = stateless_.verify_retry(initial, from);
  // Half-open connections are cheap to ask for with a forged address; when they are many, the address has
  // to be proven first, and when they are too many newcomers wait.
  const size_t pending = half_open_ + accepts_.size();
  if (pending >= options_.handshakes_max) return;
  uint8_t answer[kPacketBytesMax];
  // That also tells a dialer who has to wait that its path works.
  bool prove = accepts_.size() >= AcceptQueue::kShortMax || pending >= options_.handshakes_max / 2 ||
               ASPEN_BUGGIFY("net-prove-address");
  if (!original && prove) {
    return reply(answer, stateless_.retry(initial, from, answer, sizeof answer), from);
  }
  if (links_.size() + accepts_.size() >= options_.connections_max) {
    ngtcp2_ssize size =
        ngtcp2_crypto_write_connection_close(answer, sizeof answer, initial.version, &initial.scid,
                                             &initial.dcid, NGTCP2_CONNECTION_REFUSED, nullptr, 0);
    return reply(answer, size > 0 ? static_cast<size_t>(size) : 0, from);
  }
  Initial dial{from, socket_->arrived_at(), Bytes(packet), original, {}};
  if (is_tunnel(from)) {
    dial.route = Route{.peer = {}, .address = from};
    return begin_handshake(dial);
  }
  if (arriving_ != nullptr) dial.route = *arriving_;
  accepts_.add(
      Bytes(cid_view(initial.dcid)), [this, dial = std::move(dial)] { begin_handshake(dial); },
      arriving_ != nullptr);
}

void EndpointImpl::begin_handshake(const Initial& initial) {
  ngtcp2_pkt_hd header;
  if (closing_ || stopped_ || ngtcp2_accept(&header, byte_data(initial.packet), initial.packet.size()) != 0)
    return;
  Result<std::unique_ptr<Link>> made =
      Link::accept(context_, initial.from, initial.arrived_at, header, initial.original,
                   initial.route ? &*initial.route : nullptr);
  if (!made) {
    log(LogLevel::error, "net: {}", made.error().to_string());
    return;
  }
  Link& link = adopt(*std::move(made));
  link.counted = true;
  ++half_open_;
  link.receive(initial.from, initial.packet, executor_.env().now());
}

Link& EndpointImpl::adopt(std::unique_ptr<Link> link) {
  link->age = next_link_++;
  return *(links_[link->age] = std::move(link));
}

void EndpointImpl::no_longer_half_open(Link& link) {
  if (!link.counted) return;
  link.counted = false;
  --half_open_;
}

// Turns.

void EndpointImpl::link_dirty(Link& link) {
  rt::ListNode<LinkDirtyTag>& node = link;
  if (!node.linked()) dirty_.push_back(link);
  executor_.at_turn_end(flush_);
}

void EndpointImpl::link_ready(Link& link) {
  rt::ListNode<LinkReadyTag>& node = link;
  if (!node.linked()) ready_.push_back(link);
  if (!stopped_) executor_.schedule(deliver_);
}

void EndpointImpl::flush() {
  flush_links();
  // Relayed packets now wait in the connections to their relays.
  if (std::exchange(relayed_in_flush_, false)) flush_links();
  socket_->flush();
}

void EndpointImpl::flush_links() {
  TimeNs now = executor_.env().now();
  rt::List<Link, LinkDirtyTag> batch;
  while (Link* link = dirty_.pop_front()) batch.push_back(*link);
  while (Link* link = batch.pop_front()) {
    if (!ASPEN_BUGGIFY("net-flush-later") && !link->flush(now)) continue;
    if (!link->blocked()) {
      link_dirty(*link);
    } else if (const rt::ListNode<LinkBlockedTag>& node = *link; !node.linked()) {
      blocked_.push_back(*link);
    }
  }
}

void EndpointImpl::deliver() {
  if (stopped_) return;
  if (!over_share_.empty()) evict();
  rt::List<Link, LinkReadyTag> batch;
  while (Link* link = ready_.pop_front()) batch.push_back(*link);
  while (Link* link = batch.pop_front()) {
    if (ASPEN_BUGGIFY("net-deliver-later")) {
      link_ready(*link);
      continue;
    }
    link->deliver();
    if (stopped_) return;
  }
  tell_ends();
  if (stopped_) return;
  reap();
  if (!closing_ || !links_.empty() || !peers_.empty() || !ended_.empty()) return;
  for (auto& done : std::exchange(close_done_, {})) {
    executor_.contained(done);
    if (stopped_) return;
  }
}

void EndpointImpl::reap() {
  for (uint64_t age : std::exchange(dead_links_, {})) links_.erase(age);
}

void EndpointImpl::link_closed(Link& link, Bytes packet) {
  no_longer_half_open(link);
  std::vector<Bytes> cids = link.cids();
  for (const Bytes& cid : cids) remove_cid(cid);
  send_routed(link.path().route(), packet);
  closed_links_.add(std::move(cids), std::move(packet), executor_.env().now());
  ConnectionState* state = link.connection;
  if (state == nullptr) return;
  if (state->link != &link) return handshake_failed(*state, link);
  if (link.gave_way() && state->current_phase == ConnectionPhase::connecting && !stopped_) {
    // The peer prefers its own dial, which is about to arrive.
    link.connection = nullptr;
    state->link = nullptr;
    state->wait.arm(link.created_at() + options_.handshake_timeout);
    return;
  }
  end_state(*state, link.why());
}

void EndpointImpl::link_ended(Link& link) {
  dead_links_.push_back(link.age);
  ConnectionState* state = std::exchange(link.connection, nullptr);
  if (state != nullptr) state->link = nullptr;
  bool told = link.dialed() || link.gave_way() || (state != nullptr && state->announced);
  // A client that races the members may exit before all of its dials are complete.
  if (told || link.why().code == Code::SHUTDOWN || !options_.on_refused) return;
  executor_.contained([&] { options_.on_refused(link.where(), link.why()); });
}

}  // namespace aspen::net
