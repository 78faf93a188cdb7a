#include "core/net/quic_limits.h"

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "core/net/quic_compat.h"

namespace aspen::net {
namespace {

// The one place in `block` that begins like `value`, for `bytes`; otherwise null.
template <typename T>
T* find_copy(std::span<char> block, const T& value, size_t bytes) {
  T* found = nullptr;
  for (size_t at = 0; at + sizeof(T) <= block.size(); at += alignof(T)) {
    if (std::memcmp(&block[at], reinterpret_cast<const char*>(&value), bytes) != 0) continue;
    if (found != nullptr) return nullptr;
    found = reinterpret_cast<T*>(&block[at]);
  }
  return found;
}

}  // namespace

QuicLimits::QuicLimits(ngtcp2_conn* connection, std::span<char> block, const ngtcp2_settings& given)
    : ordinary_bytes_(given.max_tx_udp_payload_size) {
  // The library makes its own copy of the token.
  static_assert(offsetof(ngtcp2_settings, max_tx_udp_payload_size) < offsetof(ngtcp2_settings, token));
  settings_ = find_copy(block, given, offsetof(ngtcp2_settings, token));
  if (settings_ == nullptr) return;
  lift_packet_size(2 * ordinary_bytes_);
  const bool confirmed = ngtcp2_conn_get_path_max_tx_udp_payload_size(connection) == 2 * ordinary_bytes_;
  restore_packet_size();
  if (!confirmed) settings_ = nullptr;

  if (!quic::kWindowFollowsShortestRoundTrip) return;
  if (quic::PathInfo* path = find_copy(block, quic::path_info(connection), sizeof(quic::PathInfo)))
    shortest_round_trip_ = &path->min_rtt;
}

void QuicLimits::lift_packet_size(size_t bytes) {
  settings_->max_tx_udp_payload_size = bytes;
  settings_->no_tx_udp_payload_size_shaping = 1;
}

void QuicLimits::restore_packet_size() {
  settings_->max_tx_udp_payload_size = ordinary_bytes_;
  settings_->no_tx_udp_payload_size_shaping = 0;
}

void QuicLimits::raise_shortest_round_trip(DurationNs least) {
  if (shortest_round_trip_ != nullptr)
    *shortest_round_trip_ = std::max(*shortest_round_trip_, static_cast<ngtcp2_duration>(least));
}

}  // namespace aspen::net
