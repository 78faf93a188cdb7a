// The part of Link for packets over kPacketBytesMax: in a jumbo frame, in a tunnel's message, or as a train.
//
// A large packet replaces a burst of ordinary ones that would have left at the same moment. Congestion
// control counts bytes and keeps its ordinary unit, so the path carries the same load either way.
#include <cstring>

#include "core/base/buggify.h"
#include "core/base/hash.h"
#include "core/net/link.h"
#include "core/net/quic.h"

namespace aspen::net {
namespace {

// A shorter train saves less than joining it costs.
constexpr size_t kLargePacketBytesMin = 3 * kPacketBytesMax;
// A short header with the longest packet number, a DATAGRAM frame's type and length, and the cipher's tag.
// The library pads the last few bytes.
constexpr size_t kProbeOverheadBytes = (1 + kCidBytes + 4) + 5 + 16;

}  // namespace

void Link::allow_large_packets(uint32_t version) {
  takes_large_ = true;
  if (version < kTrainsVersion) return;
  const Hash digest = hash("aspen/net/train-tag/1", {hash_view(secret())});
  std::memcpy(train_tag_.emplace().data(), digest.data(), sizeof(TrainTag));
}

void Link::receive(const Address& from, BytesView datagram, TimeNs now) {
  trains_.expire(now);
  if (!train_tag_ || !is_train_part(datagram, *train_tag_)) return receive_packet(from, datagram, now);
  if (const std::optional<Bytes> packet = trains_.add(datagram, now)) receive_packet(from, *packet, now);
  if (memory_ && trains_.held_bytes() > kTrainBytesMax) update_holds();
}

void Link::note_losses(StreamState& stream) {
  const size_t count = ngtcp2_conn_get_stream_loss_count(quic_, stream.id);
  if (std::exchange(stream.lost_packets, count) < count) path_.note_loss(latest_time_);
}

size_t Link::datagram_bytes(TimeNs now) const {
  if (path_.tunnelled()) return kTrainBytesMax;  // a socket with tunnels reserves that much
  return std::max(packet_bytes(now), path_.jumbo_bytes());
}

size_t Link::large_bytes_max(size_t burst_bytes) {
  // A small message does not wait for a train to arrive, and is not lost with it.
  StreamState* stream = takes_large_ && !path_.mtu.local() ? next_sender() : nullptr;
  if (stream == nullptr || stream->out.untaken() < kLargePacketBytesMin) return 0;
  if (path_.relayed() || !datagrams_out_.empty()) return 0;
  note_losses(*stream);
  const ngtcp2_conn_info path = path_info(quic_);
  const uint64_t rate = path.cwnd * NGTCP2_SECONDS / (path.smoothed_rtt + 1);
  const size_t grown =
      ASPEN_BUGGIFY("net-train-despite-loss") ? kTrainBytesMax : path_.growth.bytes_max(rate);
  if (grown < kLargePacketBytesMin) return 0;
  const size_t window_left = path.cwnd - std::min(path.cwnd, path.bytes_in_flight);
  // As with ordinary packets, the last datagram may end beyond the window.
  const size_t beyond = std::max(kPacketBytesMax, path_.jumbo_bytes());
  return window_left > 0 ? std::min({grown, burst_bytes, window_left + beyond}) : 0;
}

size_t Link::large_packet_bytes(size_t wire_bytes, TimeNs now) const {
  const size_t datagram = datagram_bytes(now);
  size_t bytes = std::min(datagram, wire_bytes);
  if (train_tag_ && path_.shortest.value() <= kTrainRoundTripMax && wire_bytes >= kLargePacketBytesMin)
    bytes = std::max(bytes, train_packet_bytes(wire_bytes, datagram));
  return bytes > kPacketBytesMax ? bytes : 0;
}

// The probe is a datagram of no subprotocol, like a ping. Other frames that are due leave it no space; then
// those are sent, and the probe follows.
ngtcp2_ssize Link::write_probe(std::span<uint8_t> out, ngtcp2_path_storage& path, TimeNs now,
                               bool& accepted) {
  std::vector<uint8_t> zeros(out.size() - kProbeOverheadBytes);
  const ngtcp2_vec piece{zeros.data(), zeros.size()};
  int taken = 0;
  const ngtcp2_ssize size =
      ngtcp2_conn_writev_datagram(quic_, &path.path, nullptr, out.data(), out.size(), &taken,
                                  NGTCP2_WRITE_DATAGRAM_FLAG_NONE, out.size(), &piece, 1, quic_time(now));
  accepted = taken != 0;
  if (accepted) path_.jumbo->probe_sent();
  return size;
}

std::optional<ngtcp2_ssize> Link::send_large_packet(ngtcp2_path_storage& path, size_t burst_bytes,
                                                    TimeNs now) {
  DatagramSocket& socket = context_.socket;
  const size_t wire_bytes = large_bytes_max(burst_bytes);
  if (wire_bytes == 0) return std::nullopt;
  const size_t probe_bytes = path_.due_probe_bytes(socket, wire_bytes, now);
  const size_t bytes = probe_bytes > 0 ? probe_bytes : large_packet_bytes(wire_bytes, now);
  if (bytes == 0) return std::nullopt;

  context_.large_packet.resize(kTrainBytesMax);
  const std::span room(context_.large_packet.data(), bytes);
  bool is_probe = false;
  ngtcp2_conn_override_tx_udp_payload_size(quic_, bytes);
  const ngtcp2_ssize size =
      probe_bytes > 0 ? write_probe(room, path, now, is_probe) : fill_packet(room, path, now);
  ngtcp2_conn_override_tx_udp_payload_size(quic_, 0);
  if (size <= 0) return size;
  path_.growth.sent_large(now);

  const BytesView packet = as_bytes(room.data(), static_cast<size_t>(size));
  const Address to(path.path.remote.addr);
  const size_t datagram = datagram_bytes(now);
  // The library's own probes have up to kPacketBytesMax, and must stay whole too.
  if (is_probe || !train_tag_ || packet.size() <= std::max(datagram, kPacketBytesMax)) {
    std::memcpy(socket.reserve(), packet.data(), packet.size());
    transmit(packet, to);
    return is_probe ? std::nullopt : std::optional(size);  // an ordinary packet follows a probe at once
  }
  for (TrainCutter train(packet, datagram, *train_tag_, ++train_number_); !train.done();) {
    uint8_t* part = socket.reserve();
    transmit(as_bytes(part, train.write_next(part)), to);
  }
  // The peer can decrypt it while the next one is made.
  if (packet.size() > kTrainBytesMax / 2) socket.flush();
  return size;
}

}  // namespace aspen::net
