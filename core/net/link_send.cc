// The part of Link that fills packets: datagrams and streams alternate, and the streams take turns. Those
// with little to send, such as consensus and small requests, go before those with bulk data.
//
// ngtcp2 builds a packet over several calls: with the MORE flag it returns WRITE_MORE while there is room,
// and until it has returned the packet no other of its functions may be called.
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/net/limits.h"
#include "core/net/link.h"
#include "core/net/quic.h"
#include "core/rt/polling_budget.h"
namespace aspen::net {
namespace {

// Then other connections get their turn.
constexpr size_t kFlushBytesMax = 128 * kPacketBytesMax;
// A paced burst carries at least this much time's worth of data: timers are not more precise.
constexpr ngtcp2_duration kBurstTime = NGTCP2_MILLISECONDS;
constexpr uint64_t kBurstsPerWindow = 3;
constexpr size_t kUnansweredPacketsMax = 32;
constexpr size_t kLittleBytes = 16u << 10;
constexpr size_t kLittleTurnsMax = 16;  // then bulk data gets one
constexpr size_t kPiecesMax = 16;
// QUIC's smallest packet less what stands before and after a datagram in it: a short header of at most 25
// bytes with the packet number, the frame's type and length, the cipher's tag.
constexpr size_t kDatagramBytesMax = NGTCP2_MAX_UDP_PAYLOAD_SIZE - 25 - 3 - 16;

}  // namespace

size_t Link::datagram_bytes_max(uint64_t subprotocol) {
  uint8_t prefix[kVarintBytesMax];
  return kDatagramBytesMax - encode_varint(subprotocol, prefix);
}

Result<> Link::send_datagram(uint64_t subprotocol, BytesView datagram) {
  if (datagram.size() > datagram_bytes_max(subprotocol)) {
    return aspen::fail(Code::LIMIT_EXCEEDED, "datagram is {} bytes; at most {}", datagram.size(),
                       datagram_bytes_max(subprotocol));
  }
  if (datagrams_queued() >= limits::kDatagramsQueuedMax) {
    return aspen::fail(Code::OVERLOADED, "{} datagrams wait to be sent", limits::kDatagramsQueuedMax);
  }
  if (ASPEN_BUGGIFY("net-datagram-dropped")) return {};
  uint8_t prefix[kVarintBytesMax];
  size_t prefix_size = encode_varint(subprotocol, prefix);
  Bytes& queued = datagrams_out_.emplace_back();
  queued.reserve(prefix_size + datagram.size());
  queued.append(as_bytes(prefix, prefix_size)).append(datagram);
  liveness_.hurry();
  mark_dirty();
  return {};
}

void Link::want_to_send(StreamState& stream) {
  const rt::ListNode<StreamSendTag>& node = stream;
  if (!node.linked()) queue_sender(stream);
  mark_dirty();
}

void Link::queue_sender(StreamState& stream) {
  if (!stream.background) liveness_.hurry();
  if (!stream.wants_to_send()) return;
  const bool little = stream.out.untaken() <= kLittleBytes && !ASPEN_MUTANT("net-no-priority");
  (little ? sending_little_ : sending_).push_back(stream);
}

StreamState* Link::next_sender() {
  for (auto* queue : {&sending_little_, &sending_}) {
    while (!queue->empty() && !queue->front()->wants_to_send()) queue->pop_front();
  }
  const bool little = !sending_little_.empty() && (sending_.empty() || little_turns_ < kLittleTurnsMax);
  StreamState* stream = (little ? sending_little_ : sending_).front();
  // Out of the connection's window only a FIN can go; the rest waits for the peer's credit.
  if (stream != nullptr && stream->out.untaken() > 0 && ngtcp2_conn_get_max_data_left(quic_) == 0) {
    return nullptr;
  }
  return stream;
}

bool Link::holds_ack(TimeNs now) const {
  if (ASPEN_MUTANT("net-acks-travel-alone")) return false;
  const bool has_more =
      must_write_ || !sending_.empty() || !sending_little_.empty() || !datagrams_out_.empty();
  const bool peer_waits = unanswered_.full || unanswered_.packets >= kUnansweredPacketsMax ||
                          (path_.mtu.local() && unanswered_.bytes >= path_.mtu.route_bytes() / 2);
  return phase_ == LinkPhase::established && unanswered_.data && !has_more && !peer_waits &&
         now < unanswered_.since + kAckDelayMax;
}

size_t Link::burst_bytes_max(const ngtcp2_conn_info& path, TimeNs now) const {
  uint64_t bytes = std::max<uint64_t>(ngtcp2_conn_get_send_quantum(quic_),
                                      path.cwnd * kBurstTime / (path.smoothed_rtt + 1));
  // On a short path, the window is little more than one burst. Sent in parts, it keeps both ends at work.
  bytes = std::min(bytes, path.cwnd / kBurstsPerWindow);
  // A connection sends one burst in each turn of its thread, so a long turn needs a large one. BBR would
  // otherwise take the thread's pace for the path's, and shrink the bursts further.
  const auto turn = static_cast<ngtcp2_duration>(cut_short_ ? now - wrote_at_ : 0);
  if (turn > kBurstTime && !ASPEN_MUTANT("net-burst-ignores-long-turns"))
    bytes = std::max(bytes, turn >= path.min_rtt ? path.cwnd : path.cwnd * turn / path.min_rtt);
  return std::clamp<size_t>(bytes, 1, kFlushBytesMax);
}

// Runs after arm_timer(), so the pause costs a wakeup only if a later flush has to wait for it.
void Link::pace(TimeNs now) {
  // During the handshake the round-trip time is still a guess.
  if (phase_ == LinkPhase::handshaking || ASPEN_MUTANT("net-unpaced")) return;
  const TimeNs armed = next_timer();
  ngtcp2_conn_update_pkt_tx_time(quic_, quic_time(now));
  const TimeNs due = next_timer();
  pause_ends_ = due < armed ? due : kNever;
}

// Ends the pause as if a timer had fired on time: ngtcp2 makes up for lateness with a larger burst.
void Link::expire_pacing(TimeNs now) {
  if (closed() || pause_ends_ > now) return;
  after_call(ngtcp2_conn_handle_expiry(quic_, quic_time(std::exchange(pause_ends_, kNever))));
}

void Link::begin_mtu_check(TimeNs now) {
  path_.mtu.begin_check(now, static_cast<DurationNs>(ngtcp2_conn_get_pto(quic_)));
  for (auto& [serial, stream] : streams_) stream->mtu_check_offset = stream->out.taken();
}

// Needs no timer: while data is unacknowledged, its retransmissions call flush().
void Link::end_mtu_check(TimeNs now) {
  const bool stalled = std::ranges::any_of(streams_, [](const auto& entry) {
    const StreamState& stream = *entry.second;
    return !stream.ended() && stream.out.acknowledged() < stream.mtu_check_offset;
  });
  path_.mtu.end_check(now, !stalled || ASPEN_MUTANT("net-mtu-never-shrinks"));
}

bool Link::flush(TimeNs now) {
  expire_pacing(now);
  if (closed()) return false;
  if (holds_ack(now) && !ASPEN_BUGGIFY("net-ack-each-packet")) {
    timer_.arm(unanswered_.since + kAckDelayMax);
    return false;
  }
  if (path_.mtu.check_due(now)) end_mtu_check(now);
  open_pending_streams();
  ngtcp2_path_storage path;
  ngtcp2_path_storage_zero(&path);
  bool more = false;
  const ngtcp2_conn_info info = path_info(quic_);
  const size_t burst_bytes = ASPEN_BUGGIFY("net-flush-one-packet") ? 1 : burst_bytes_max(info, now);
  const bool keeps = std::exchange(ping_due_, false) || !was_established_ || liveness_.answer_is_late();
  uint64_t in_flight = info.bytes_in_flight;
  for (size_t written = 0; !closed();) {
    if (written >= burst_bytes || blocked()) {
      more = true;
      break;
    }
    const auto large = keeps ? std::nullopt : send_large_packet(path, burst_bytes, now);
    uint8_t* packet = context_.socket.reserve();
    ngtcp2_ssize size = large ? *large : write_packet(packet, path, now);
    if (size < 0) {
      fail(static_cast<int>(size));
      break;
    }
    if (size == 0) break;
    wrote_at_ = now;
    const auto bytes = static_cast<size_t>(size);
    if (large) {
      written += bytes;
      if (written + bytes > burst_bytes) written = burst_bytes;  // another one would overshoot it
      continue;
    }
    const bool probe = bytes > ngtcp2_conn_get_path_max_tx_udp_payload_size(quic_);
    if (!probe) path_.mtu.sent(bytes);
    const bool first = std::exchange(written, written + bytes) == 0;
    if (keeps && !probe && keep_for_silence(as_bytes(packet, bytes), first, in_flight)) continue;
    transmit(as_bytes(packet, bytes), Address(path.path.remote.addr));
  }
  unanswered_ = {};
  must_write_ = more;
  cut_short_ = more && !blocked();
  if (closed()) return false;
  if (!liveness_.awaits_answer() && path_info(quic_).bytes_in_flight > 0) liveness_.sent();
  if (path_.mtu.needs_check()) begin_mtu_check(now);
  arm_timer(now);
  pace(now);
  return more;
}

ngtcp2_ssize Link::write_packet(uint8_t* out, ngtcp2_path_storage& path, TimeNs now) {
  // The MTU check would not notice the loss of datagrams, so they travel in packets that always fit.
  // A handshake's packets do too, because ngtcp2 pads them to the space that it is given.
  const bool small =
      !datagrams_out_.empty() || ((path_.mtu.local() || path_.relayed()) && phase_ != LinkPhase::established);
  return fill_packet({out, small ? MtuGuard::kSafeBytes : path_.packet_bytes_max(now)}, path, now);
}

ngtcp2_ssize Link::fill_packet(std::span<uint8_t> room, ngtcp2_path_storage& path, TimeNs now) {
  const bool streams_first = std::exchange(streams_turn_, false);
  for (;;) {
    bool datagrams = datagrams_queued() > 0 && admitted_ && !(streams_first && next_sender() != nullptr);
    ngtcp2_ssize size = datagrams ? write_datagram(room, path, now) : write_stream(room, path, now);
    switch (size) {
      case NGTCP2_ERR_WRITE_MORE:
      case NGTCP2_ERR_STREAM_DATA_BLOCKED:
      case NGTCP2_ERR_STREAM_SHUT_WR:
      case NGTCP2_ERR_STREAM_NOT_FOUND:
        continue;
      default:
        return size;
    }
  }
}

ngtcp2_ssize Link::write_datagram(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now) {
  Bytes& next = datagrams_out_[datagrams_begin_];
  ngtcp2_vec piece{reinterpret_cast<uint8_t*>(next.data()), next.size()};
  ngtcp2_pkt_info info{};
  int accepted = 0;
  ngtcp2_ssize size =
      ngtcp2_conn_writev_datagram(quic_, &path.path, &info, out.data(), out.size(), &accepted,
                                  NGTCP2_WRITE_DATAGRAM_FLAG_MORE, 0, &piece, 1, quic_time(now));
  if (accepted != 0) {
    next = Bytes();
    streams_turn_ = true;
    if (++datagrams_begin_ == datagrams_out_.size() || datagrams_begin_ == limits::kDatagramsQueuedMax) {
      datagrams_out_.erase(datagrams_out_.begin(),
                           datagrams_out_.begin() + static_cast<ptrdiff_t>(datagrams_begin_));
      datagrams_begin_ = 0;
    }
  }
  return size;
}

ngtcp2_ssize Link::write_stream(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now) {
  StreamState* stream = next_sender();
  SendBuffer::Piece pieces[kPiecesMax];
  ngtcp2_vec vectors[kPiecesMax];
  size_t count = 0;
  size_t offered = 0;
  uint32_t flags = NGTCP2_WRITE_STREAM_FLAG_NONE;
  if (stream != nullptr) {
    flags = NGTCP2_WRITE_STREAM_FLAG_MORE;
    count = stream->out.peek(pieces, kPiecesMax);
    for (size_t i = 0; i < count; ++i) {
      vectors[i] = {const_cast<uint8_t*>(pieces[i].data), pieces[i].size};
      offered += pieces[i].size;
    }
    if (stream->finish_wanted && offered == stream->out.untaken()) flags |= NGTCP2_WRITE_STREAM_FLAG_FIN;
  }
  ngtcp2_pkt_info info{};
  ngtcp2_ssize taken = -1;
  ngtcp2_ssize size =
      ngtcp2_conn_writev_stream(quic_, &path.path, &info, out.data(), out.size(), &taken, flags,
                                stream != nullptr ? stream->id : -1, vectors, count, quic_time(now));
  if (stream == nullptr) return size;
  if (taken >= 0) {
    auto bytes = static_cast<size_t>(taken);
    stream->out.take(bytes);
    if (std::exchange(peer_spoke_last_, false)) rt::note_own_answer();
    if (stream->became_writable()) stream_ready(*stream);
    if ((flags & NGTCP2_WRITE_STREAM_FLAG_FIN) != 0 && bytes == offered) stream->finish_sent = true;
    // A stream that fills packet after packet must not keep the others from theirs.
    rt::ListNode<StreamSendTag>& node = *stream;
    little_turns_ = stream == sending_.front() || sending_.empty() ? 0 : little_turns_ + 1;
    node.unlink();
    queue_sender(*stream);
  }
  if (size == NGTCP2_ERR_STREAM_DATA_BLOCKED) stream->flow_blocked = true;
  if (size == NGTCP2_ERR_STREAM_SHUT_WR || size == NGTCP2_ERR_STREAM_NOT_FOUND) {
    // The peer wants no more of it; the close or reset that says so is on its way to deliver().
    rt::ListNode<StreamSendTag>& node = *stream;
    node.unlink();
    stream->finish_wanted = stream->finish_sent = true;
    stream->flow_blocked = true;
  }
  return size;
}

}  // namespace aspen::net
