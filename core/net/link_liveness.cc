// The part of Link that carries its LivenessDetector.
//
// QUIC doubles the pause between retransmissions, and a full congestion window lets nothing else out. After
// 20 s without a path it could wait 20 s more. So such a link repeats its last packet unchanged. A peer whose
// acknowledgements were lost ignores that copy, so one retransmission is withheld until the peer is heard.
#include "core/base/mutant.h"
#include "core/net/close_code.h"
#include "core/net/link.h"
#include "core/net/quic.h"

namespace aspen::net {
namespace {

// Acknowledgements can wait long behind the peer's bulk data, which stops by itself if ours are lost.
constexpr size_t kBulkPayloadBytes = 800;
// A silence ends with samples of the round trip that are as long as it was. They would slow the pacing.
constexpr size_t kSettlingPingsMax = 48;
constexpr ngtcp2_duration kSettledMargin = 20 * NGTCP2_MILLISECONDS;
constexpr ngtcp2_duration kQueueingDelayMax = 250 * NGTCP2_MILLISECONDS;

// The smoothed round trip, without most of what a silence has added to it.
ngtcp2_duration settled_round_trip(const ngtcp2_conn_info& path) {
  return std::min(path.smoothed_rtt, (2 * std::min(path.min_rtt, path.smoothed_rtt)) + kSettledMargin);
}

}  // namespace

bool Link::has_sent(BytesView packet) const {
  return phase_ == LinkPhase::established &&
         packet.substr(1).starts_with(cid_view(*ngtcp2_conn_get_dcid(quic_)));
}

void Link::repeat_first_packet() {
  if (heard_at_ == created_at_) ping_via(path_.route());
}

void Link::ping() {
  if (datagrams_queued() == 0) {
    datagrams_out_.emplace_back(kPingDatagram);
  } else if (liveness_.state() != Liveness::answering && !ASPEN_MUTANT("net-silent-link-backs-off")) {
    ping_via(path_.route());
  }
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

void Link::note_received(uint64_t in_flight_before, const ngtcp2_conn_info& path) {
  if (!liveness_.awaits_answer()) return liveness_.heard();
  if (!withheld_packet_.empty()) {
    unanswered_packet_ = std::exchange(withheld_packet_, {});
    ping_via(path_.route());
  }
  if (path.bytes_in_flight >= in_flight_before && received_payload_ < kBulkPayloadBytes)
    return liveness_.heard();
  if (path.min_rtt == UINT64_MAX)  // no sample since a move
    return liveness_.answered(path.bytes_in_flight > 0, static_cast<DurationNs>(path.smoothed_rtt));
  const auto round_trip = std::min({path.smoothed_rtt, path.latest_rtt, path.min_rtt + kQueueingDelayMax});
  const bool in_use = liveness_.hurried();
  liveness_.answered(path.bytes_in_flight > 0, static_cast<DurationNs>(round_trip));
  if (path.latest_rtt > path.min_rtt + NGTCP2_SECONDS) settling_pings_ = kSettlingPingsMax;
  if (settling_pings_ == 0 || path.bytes_in_flight > 0 || !in_use) return;
  // On a path that is still slow, more samples would not help.
  const bool inflated = path.smoothed_rtt > std::max(settled_round_trip(path), 2 * path.latest_rtt);
  if (--settling_pings_ == 0 || !inflated || context_.executor.lateness() > rt::Lateness::kFirstStep) return;
  liveness_.hurry();
  ping();
}

// True if the packet is withheld. `first`: of its flush. `in_flight` is from before the packet, and is
// updated.
bool Link::keep_for_silence(BytesView packet, bool first, uint64_t& in_flight) {
  const ngtcp2_conn_info path = path_info(quic_);
  const uint64_t before = std::exchange(in_flight, path.bytes_in_flight);
  if (packet.size() > kPacketBytesMax || in_flight <= before) return false;
  const bool withheld = !first && before >= path.cwnd && liveness_.state() != Liveness::answering;
  if (was_established_ || unanswered_packet_.empty())
    (withheld ? withheld_packet_ : unanswered_packet_) = packet;
  return withheld;
}

void Link::deliver_liveness() {
  if (!std::exchange(liveness_news_, false) || closed()) return;
  context_.owner.link_liveness(*this);
  while (liveness_.tell() && !stopped()) {
  }
}

}  // namespace aspen::net
