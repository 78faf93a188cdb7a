#include "core/net/link.h"

#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/limits.h"
#include "core/net/connection_state.h"
#include "core/net/limits.h"
#include "core/net/quic.h"
namespace aspen::net {
namespace {

Path first_path(const LinkContext& context, const Address& remote, const Address& source,
                const Route* route) {
  return route != nullptr ? Path::routed(context.socket, *route)
                          : Path::direct(context.socket, remote, source);
}

}  // namespace

Link::Link(const LinkContext& context, bool dialed, const Address& remote, Path path)
    : context_(context),
      dialed_(dialed),
      remote_(remote),
      created_at_(context.executor.env().now()),
      path_(std::move(path)),
      timer_(context.executor, [this] { handle_timer(context_.executor.env().now()); }) {}

Link::~Link() {
  if (quic_ != nullptr) ngtcp2_conn_del(quic_);
}

Result<std::unique_ptr<Link>> Link::dial(const LinkContext& context, const Address& remote,
                                         const NodeId& peer, const Route* route) {
  std::unique_ptr<Link> link(new Link(context, true, remote, first_path(context, remote, {}, route)));
  ASPEN_CHECK(link->start(&peer, nullptr, std::nullopt));
  link->mark_dirty();
  return link;
}

Result<std::unique_ptr<Link>> Link::accept(const LinkContext& context, const Address& remote,
                                           const Address& arrived_at, const ngtcp2_pkt_hd& initial,
                                           const std::optional<ngtcp2_cid>& original, const Route* route) {
  std::unique_ptr<Link> link(
      new Link(context, false, remote, first_path(context, remote, arrived_at, route)));
  ASPEN_CHECK(link->start(nullptr, &initial, original));
  return link;
}

Address Link::remote() const {
  if (closed() || quic_ == nullptr) return remote_;
  return Address(ngtcp2_conn_get_path(quic_)->remote.addr);
}

size_t Link::packet_bytes(TimeNs now) const {
  if (closed()) return 0;
  return std::min(ngtcp2_conn_get_path_max_tx_udp_payload_size(quic_), path_.packet_bytes_max(now));
}

DurationNs Link::round_trip() const {
  if (closed()) return 0;
  return static_cast<DurationNs>(path_info(quic_).smoothed_rtt);
}

// Packets and time.

ngtcp2_tstamp Link::quic_time(TimeNs now) {
  latest_time_ = std::max(latest_time_, now);
  return to_ngtcp2(latest_time_);
}

void Link::receive_packet(const Address& from, BytesView packet, TimeNs now) {
  expire_pacing(now);
  if (closed()) return;
  heard_at_ = now;
  const bool follows = !path_.is_routed() && !is_tunnel(from) && !(dialed_ && was_established_);
  const Address seen = follows ? from : remote();
  ngtcp2_path path = make_path(context_.local, seen);
  ngtcp2_pkt_info info{};
  if (unanswered_.packets++ == 0) unanswered_.since = now;
  unanswered_.data = false;
  unanswered_.bytes += packet.size();
  // A peer that sends larger packets has a congestion window of at least two of path_.mtu.route_bytes().
  const size_t full_bytes = path_.relayed() ? kRelayedPacketBytes : NGTCP2_MAX_UDP_PAYLOAD_SIZE;
  unanswered_.full = packet.size() >= full_bytes && packet.size() <= kPacketBytesMax;
  const uint64_t in_flight = path_info(quic_).bytes_in_flight;
  received_payload_ = 0;
  after_call(ngtcp2_conn_read_pkt(quic_, &path, &info, byte_data(packet), packet.size(), quic_time(now)));
  if (closed()) return;
  // A large packet has no fixed size. One that ends inside a frame was full.
  if (packet.size() > kPacketBytesMax && !path_.mtu.local()) {
    unanswered_.full = assembling_bytes_ > 0;
    unanswered_.packets += packet.size() / kPacketBytesMax;
  }
  const ngtcp2_conn_info after = path_info(quic_);
  note_received(in_flight, after);
  if (after.bytes_in_flight < in_flight) note_round_trip(static_cast<DurationNs>(after.latest_rtt), now);
  if (follows && !path_.goes_to(from)) follow_peer();
  context_.owner.link_dirty(*this);
}

void Link::reset_by_peer() {
  end(Error(Code::CONNECTION_LOST, fmt::format("node {} at {} has restarted, or has given up this connection",
                                               tls_->peer() ? tls_->peer()->short_string() : "?", where())),
      {});
}

TimeNs Link::next_timer() const {
  ngtcp2_tstamp expiry = ngtcp2_conn_get_expiry(quic_);
  TimeNs at = expiry >= static_cast<ngtcp2_tstamp>(kNever) ? kNever : static_cast<TimeNs>(expiry);
  if (phase_ < LinkPhase::established) at = std::min({at, handshake_ends(), handshake_silence_ends()});
  return at;
}

// A handshake that is given up for lateness would only be repeated.
TimeNs Link::handshake_ends() const {
  return created_at_ + context_.handshake_timeout + handshake_allowance(context_.executor);
}

// A new dial repeats its first packet sooner than an old one would.
TimeNs Link::handshake_silence_ends() const {
  return dialed_ && heard_at_ == created_at_
             ? created_at_ + context_.options.unreachable_after + handshake_allowance(context_.executor)
             : kNever;
}

// On a short path, QUIC repeats a packet a dozen times while a busy peer waits for its processor.
void Link::arm_timer(TimeNs now) {
  TimeNs at = next_timer();
  const bool only_repeats = phase_ == LinkPhase::established && at > heard_at_ + (2 * kAckDelayMax) &&
                            sending_.empty() && sending_little_.empty() && datagrams_out_.empty();
  if (only_repeats && !liveness_.hurried())
    at = std::max(at, wrote_at_ + kBackgroundRepeatTime + (2 * context_.executor.lateness()));
  if (phase_ < LinkPhase::established)
    at = std::max(at, wrote_at_ + (handshake_allowance(context_.executor) / 4));
  timer_.arm(std::max(at, now));
}

void Link::handle_timer(TimeNs now) {
  expire_pacing(now);
  if (closed()) return;
  if (phase_ < LinkPhase::established && now >= handshake_ends()) {
    std::string what = fmt::format("the node at {} did not answer within {} ms", where(),
                                   context_.handshake_timeout / kMillisecond);
    return close(Error(Code::UNAVAILABLE, std::move(what)), to_wire(Code::UNAVAILABLE),
                 "the handshake took too long");
  }
  if (phase_ < LinkPhase::established && now >= handshake_silence_ends()) return fail(NGTCP2_ERR_IDLE_CLOSE);
  after_call(ngtcp2_conn_handle_expiry(quic_, quic_time(now)));
  if (!closed()) mark_dirty();
}

void Link::end(Error why, Bytes packet) {
  if (closed()) return;
  remote_ = remote();
  timer_.disarm();
  liveness_.stop();
  phase_ = LinkPhase::closed;
  why_ = why;
  buffers_ = ShareHold();
  memory_ = ShareHold();
  for (auto& [serial, stream] : streams_) {
    stream->id = -1;
    if (!stream->control) stream->end(why);
  }
  for (const ResetToken& token : peer_reset_tokens_) context_.owner.remove_reset_token(token);
  context_.owner.link_closed(*this, std::move(packet));
  mark_ready();
}

void Link::discard_received() {
  for (auto& [serial, stream] : streams_) stream->discard_received();
  datagrams_in_.clear();
}

void Link::set_peer_reset_token(const ResetToken& token) {
  if (std::ranges::find(peer_reset_tokens_, token) != peer_reset_tokens_.end()) return;
  peer_reset_tokens_.push_back(token);
  context_.owner.add_reset_token(token, *this);
}

// The hello.

void Link::send_hello(Bytes frame, bool finish) {
  if (closed()) return;
  if (hello_ == nullptr) {
    StreamState& stream = add_stream(false, limits::kHelloBytesMax);
    stream.control = true;
    // The first stream is always allowed: an acceptor that does not allow it can only wait for the timeout.
    if (ngtcp2_conn_open_bidi_stream(quic_, &stream.id, &stream) != 0) stream.id = -1;
    hello_ = &stream;
  }
  hello_->out.append_frame(std::move(frame));
  hello_->finish_wanted = finish;
  want_to_send(*hello_);
}

void Link::finish_hello() {
  if (closed() || hello_ == nullptr) return;
  hello_->finish_wanted = true;
  want_to_send(*hello_);
}

void Link::establish() {
  if (closed()) return;
  phase_ = LinkPhase::established;
  was_established_ = true;
  unanswered_packet_ = Bytes();
  liveness_.start(*connection, round_trip());
  mark_ready();
  mark_dirty();
}

// The share of the peer's ticket.

void Link::count_against(ShareHold buffers, ShareHold memory) {
  buffers_ = std::move(buffers);
  memory_ = std::move(memory);
}

void Link::update_holds() {
  constexpr size_t kStreamOverheadBytes = 10u << 10;  // its state, and the chunk that its send buffer keeps
  const size_t bytes = buffered_bytes_ + quic_memory_.bytes() + (streams_.size() * kStreamOverheadBytes) +
                       (datagrams_queued() * kPacketBytesMax) + trains_.held_bytes();
  buffers_.set(buffered_bytes_);
  memory_.set(bytes - std::min(bytes, limits::kConnectionFreeBytes));
  if (memory_.bytes() > 0 && !memory_.has_space()) context_.owner.link_over_share(*this);
}

// Streams.

StreamState& Link::add_stream(bool from_peer, size_t frame_bytes_max) {
  uint64_t serial = next_serial_++;
  auto& slot = streams_[serial];
  slot = std::make_unique<StreamState>(*this, serial, from_peer, frame_bytes_max);
  return *slot;
}

Result<Stream*> Link::open_stream(uint64_t subprotocol, uint32_t version) {
  if (closed()) return aspen::fail(Code::CONNECTION_LOST, "the connection is closed");
  if (own_streams_ >= limits::kStreamsPerPeerMax) {
    return aspen::fail(Code::OVERLOADED, "{} streams to this peer are open", limits::kStreamsPerPeerMax);
  }
  StreamState& stream = add_stream(false, limits::kFrameBytesMax);
  ++own_streams_;
  stream.subprotocol_id = subprotocol;
  stream.subprotocol_version = version;
  uint8_t prefix[kVarintBytesMax];
  stream.out.append_raw(as_bytes(prefix, encode_varint(subprotocol, prefix)));
  unopened_.push_back(&stream);
  may_open_ = true;
  mark_dirty();
  return &stream;
}

void Link::open_pending_streams() {
  if (!may_open_) return;
  size_t opened = 0;
  for (; opened < unopened_.size(); ++opened) {
    StreamState& stream = *unopened_[opened];
    if (ngtcp2_conn_open_bidi_stream(quic_, &stream.id, &stream) != 0) {
      stream.id = -1;
      break;
    }
    want_to_send(stream);
  }
  unopened_.erase(unopened_.begin(), unopened_.begin() + static_cast<ptrdiff_t>(opened));
  may_open_ = false;
}

Result<> Link::check_send(StreamState& stream, size_t frame_bytes) {
  if (frame_bytes > limits::kFrameBytesMax) {
    return aspen::fail(Code::LIMIT_EXCEEDED, "frame is {} bytes; at most {}", frame_bytes,
                       limits::kFrameBytesMax);
  }
  if (stream.ended() || stream.finish_wanted) {
    return std::unexpected(Error(Code::CONNECTION_LOST, Applied::NO, "the stream takes no more frames"));
  }
  bool refuse = ASPEN_BUGGIFY("net-send-overloaded");
  if (refuse || stream.out.buffered() + frame_bytes > limits::kStreamSendBufferBytesMax) {
    stream.send_refused = true;
    if (refuse) stream_ready(stream);  // no acknowledgement may come to tell of the room
    return aspen::fail(Code::OVERLOADED, "the stream has {} bytes waiting; at most {}", stream.out.buffered(),
                       limits::kStreamSendBufferBytesMax);
  }
  // Connections are closed only between callbacks, and one callback can send to many.
  if (!memory_.has_space() && buffered_bytes_ + frame_bytes > limits::kSmallFrameBytes) {
    context_.owner.link_over_share(*this);
    stream.send_refused = true;
    stream_ready(stream);
    return std::unexpected(memory_.refusal("connection memory"));
  }
  return {};
}

Result<> Link::send(StreamState& stream, const SharedFrame& frame) {
  ASPEN_CHECK(check_send(stream, frame->size()));
  stream.out.append_frame(frame);
  recount(stream);
  want_to_send(stream);
  return {};
}

Result<> Link::send(StreamState& stream, Bytes& frame) {
  ASPEN_CHECK(check_send(stream, frame.size()));
  stream.out.append_frame(std::move(frame));
  recount(stream);
  want_to_send(stream);
  return {};
}

void Link::finish(StreamState& stream) {
  if (stream.ended() || stream.finish_wanted) return;
  stream.finish_wanted = true;
  want_to_send(stream);
}

void Link::reset_stream(StreamState& stream, const Error& why) {
  if (!stream.background) liveness_.hurry();
  if (stream.ended()) return;
  stream.discard_received();
  if (!closed()) {
    if (stream.id >= 0) {
      ngtcp2_conn_set_stream_user_data(quic_, stream.id, nullptr);
      ngtcp2_conn_shutdown_stream(quic_, 0, stream.id, to_wire(why.code));
    }
    mark_dirty();
  }
  std::erase(unopened_, &stream);
  stream.end(why);
}

void Link::credit(StreamState& stream, size_t bytes) {
  if (closed()) return;
  if (stream.id >= 0) extend_window(stream, bytes);
  context_.owner.link_dirty(*this);
}

void Link::stream_ready(StreamState& stream) {
  rt::ListNode<StreamReadyTag>& node = stream;
  if (!node.linked()) ready_streams_.push_back(stream);
  mark_ready();
}

void Link::remove_done_streams() {
  for (StreamState* stream : done_) {
    if (!stream->from_peer && !stream->control) --own_streams_;
    // A stream that QUIC has not forgotten yet gives its place back when it does.
    if (stream->from_peer && stream->quic_closed && !stream->control && !closed()) {
      ngtcp2_conn_extend_max_streams_bidi(quic_, 1);
      mark_dirty();
    }
    assembling_bytes_ -= stream->reader.pending_bytes();
    if (favoured_ == stream) favoured_ = nullptr;
    std::erase(unopened_, stream);
    // A stream that was reset goes before QUIC has forgotten it, which may still repeat what was lost of it.
    if (stream->id >= 0 && stream->out.buffered() > 0) {
      buffered_bytes_ += stream->out.held();
      unforgotten_.emplace(stream->id, std::move(stream->out));
    }
    buffered_bytes_ -= stream->counted_bytes;
    streams_.erase(stream->serial);
  }
  if (memory_ && !done_.empty()) update_holds();
  done_.clear();
  release_budget();
}

// Delivery.

void Link::deliver() {
  if (!closed()) deliver_hello();
  if (stopped()) return;
  if (was_established_) {
    deliver_liveness();
    if (stopped()) return;
    deliver_datagrams();
    if (stopped()) return;
    deliver_streams();
    if (stopped()) return;
    remove_done_streams();
  }
  if (closed() && !ended_told_) {
    ended_told_ = true;
    context_.owner.link_ended(*this);
  }
}

void Link::deliver_hello() {
  if (hello_ == nullptr) return;
  size_t credited = 0;
  while (!closed()) {
    std::optional<Bytes> frame = hello_->next_frame(credited);
    if (!frame) break;
    if (hello_received_) {
      return close(Error(Code::PROTOCOL, "the peer sent a second hello"), to_wire(Code::PROTOCOL),
                   "a second hello");
    }
    hello_received_ = true;
    context_.owner.link_hello(*this, *std::move(frame));
    if (stopped()) return;
  }
  if (closed()) return;
  if (hello_->fault || hello_->ended() || (hello_->finished && !hello_received_)) {
    Error why = hello_->fault ? *hello_->fault : Error(Code::PROTOCOL, "the peer's hello did not come");
    return close(why, to_wire(why.code), why.message);
  }
  if (hello_->finished && hello_received_ && !confirmed_told_) {
    confirmed_told_ = true;
    context_.owner.link_confirmed(*this);
  }
}

void Link::deliver_datagrams() {
  for (const Bytes& bytes : std::exchange(datagrams_in_, {})) {
    BytesView datagram = bytes;
    VarintReader prefix;
    Result<std::optional<uint64_t>> subprotocol = prefix.read(datagram);
    if (!subprotocol || !*subprotocol) continue;  // noise from the peer is its own loss
    context_.owner.link_datagram(*this, **subprotocol, datagram);
    if (stopped()) return;
  }
}

void Link::deliver_streams() {
  // What becomes ready meanwhile waits for the next turn.
  rt::List<StreamState, StreamReadyTag> batch;
  while (StreamState* stream = ready_streams_.pop_front()) batch.push_back(*stream);
  while (StreamState* stream = batch.pop_front()) {
    if (stream->control) {
      if (stream->quic_closed && !stream->done) stream->done = true;
      continue;
    }
    if (stream->identified && !stream->introduced && !stream->ended()) {
      stream->introduced = true;
      context_.owner.link_stream(*this, *stream);
      if (stopped()) return;
    }
    stream->deliver();
    if (stopped()) return;
    if (stream->done) done_.push_back(stream);
  }
}

}  // namespace aspen::net
