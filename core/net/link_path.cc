// The part of Link that keeps its Path and the QUIC library's view of it in step.
#include <cstring>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/net/link.h"
#include "core/net/quic.h"

namespace aspen::net {

void Link::set_route(Route route) {
  if (!path_.adopt(route)) {
    path_ = Path::routed(context_.socket, std::move(route), ngtcp2_conn_get_max_tx_udp_payload_size(quic_));
    if (!ASPEN_MUTANT("net-move-keeps-estimates")) restart_congestion_control(kInitialRoundTrip);
  }
  ping();
}

void Link::restart_congestion_control(DurationNs round_trip) {
  pause_ends_ = kNever;
  ngtcp2_conn_restart_path(quic_, congestion_control(path_), static_cast<ngtcp2_duration>(round_trip),
                           quic_time(context_.executor.env().now()));
}

// QUIC follows a dialer to another address by itself. If only the port differs, a NAT has chosen another.
void Link::follow_peer() {
  const Address seen = remote();
  if (path_.goes_to(seen)) return;
  if (path_.goes_to(seen.with_port(path_.route().address.port()))) return path_.follow_port(seen.port());
  path_ = Path::direct(context_.socket, seen, path_.route().source,
                       ngtcp2_conn_get_max_tx_udp_payload_size(quic_));
  restart_congestion_control(kInitialRoundTrip);
}

void Link::note_round_trip(DurationNs sample, TimeNs now) {
  const DurationNs shortest = path_.shortest.value();
  if (sample == 0 || !path_.shortest.add(sample, now)) return;
  log(LogLevel::debug, "net: the round trip to {} has grown from {} to {} ms", where(),
      shortest / kMillisecond, sample / kMillisecond);
  restart_congestion_control(sample);
}

void Link::use_port(uint16_t port) {
  path_.use_port(port);
  if (phase_ == LinkPhase::established) ping();
}

void Link::transmit(BytesView packet, const Address& to) {
  if (path_.relayed()) return context_.owner.send_routed(path_.route(), packet);
  context_.socket.commit_from(packet.size(), path_.is_routed() ? path_.route().address : to,
                              path_.route().source);
}

std::string Link::send_problem() const {
  if (!path_.is_udp() || (was_established_ && liveness_.state() == Liveness::answering)) return {};
  const int error = context_.socket.send_error(path_.route().address);
  if (error == 0) return {};
  if (error == EMSGSIZE)
    return fmt::format("packets are too large for the route to {}, which needs an MTU of 1,280", where());
  return fmt::format("sending to {} fails: {}", where(), std::strerror(error));
}

}  // namespace aspen::net
