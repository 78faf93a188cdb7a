// The part of Link that carries its LivenessDetector.
//
// QUIC doubles the pause between retransmissions, and a full congestion window lets nothing else out. After
// 20 s without a path it could wait 20 s more. So a silent link also repeats two packets unchanged: its last
// one that needs an acknowledgement, and its last acknowledgement.
#include "core/base/mutant.h"
#include "core/net/close_code.h"
#include "core/net/link.h"

namespace aspen::net {
namespace {

// Acknowledgements can wait long behind the peer's bulk data, which stops by itself if ours are lost.
constexpr size_t kBulkPayloadBytes = 800;
// A silence ends with samples of the round trip that are as long as it was. They would slow the pacing.
constexpr size_t kSettlingPingsMax = 48;
constexpr ngtcp2_duration kSettledMargin = 20 * NGTCP2_MILLISECONDS;
constexpr ngtcp2_duration kQueueingDelayMax = 250 * NGTCP2_MILLISECONDS;

}  // namespace

DurationNs recent_round_trip(const quic::PathInfo& path) {
  if (path.latest_rtt == 0) return static_cast<DurationNs>(path.smoothed_rtt);
  return static_cast<DurationNs>(
      std::min({path.smoothed_rtt, path.latest_rtt, path.min_rtt + kQueueingDelayMax}));
}

Route Link::current_route() const {
  return route_ ? *route_ : Route{.peer = {}, .address = remote(), .source = source};
}

bool Link::goes_to(const Address& address) const {
  return !relayed() && current_route().address == address;
}

bool Link::has_sent(BytesView packet) const {
  return phase_ == LinkPhase::established &&
         packet.substr(1).starts_with(cid_view(*ngtcp2_conn_get_dcid(quic_)));
}

void Link::repeat_first_packet() {
  if (heard_at_ == created_at_) ping_via(current_route());
}

void Link::ping() {
  if (liveness_.state() != Liveness::answering && !ASPEN_MUTANT("net-silent-link-backs-off")) {
    if (datagrams_queued() > 0) ping_via(current_route());
    context_.owner.send_routed(current_route(), answering_packet_);
  }
  if (datagrams_queued() == 0) datagrams_out_.emplace_back(kPingDatagram);
  ping_due_ = true;
  mark_dirty();
}

std::vector<Stream*> Link::open_streams() {
  std::vector<Stream*> open;
  for (const auto& [serial, stream] : streams_) {
    if (!stream->control && stream->introduced && !stream->ended()) open.push_back(stream.get());
  }
  return open;
}

void Link::liveness_changed() {
  liveness_news_ = true;
  mark_ready();
}

void Link::give_up(const Error& why) {
  close(why, to_wire(why.code), "this node did not answer it for too long");
}

void Link::note_received(uint64_t in_flight_before) {
  if (!liveness_.awaits_answer()) return liveness_.heard();
  const quic::PathInfo path = quic::path_info(quic_);
  if (path.bytes_in_flight >= in_flight_before && received_payload_ < kBulkPayloadBytes)
    return liveness_.heard();
  if (liveness_.state() == Liveness::unreachable) settling_pings_ = kSettlingPingsMax;
  liveness_.answered(path.bytes_in_flight > 0, recent_round_trip(path));
  answering_packet_.clear();
  if (settling_pings_ == 0 || path.bytes_in_flight > 0) return;
  settling_pings_ = path.smoothed_rtt > (2 * path.min_rtt) + kSettledMargin ? settling_pings_ - 1 : 0;
  if (settling_pings_ > 0) ping();
}

// `first`: of its flush. `in_flight` is from before the packet, and is updated.
void Link::keep_for_silence(BytesView packet, bool first, uint64_t& in_flight) {
  const uint64_t before = std::exchange(in_flight, quic::path_info(quic_).bytes_in_flight);
  if (packet.size() > kPacketBytesMax) return;
  if (in_flight > before && (was_established_ || unanswered_packet_.empty())) unanswered_packet_ = packet;
  if (first && unanswered_.packets > 0 && was_established_) answering_packet_ = packet;
}

void Link::deliver_liveness() {
  if (!std::exchange(liveness_news_, false) || closed()) return;
  context_.owner.link_liveness(*this);
  while (liveness_.tell() && !stopped()) {
  }
}

}  // namespace aspen::net
