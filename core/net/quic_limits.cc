#include "core/net/quic_limits.h"

#include <algorithm>
#include <cstddef>
#include <cstring>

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

QuicLimits::QuicLimits(ngtcp2_conn* connection, std::span<char> block, const ngtcp2_settings& given,
                       bool may_lift)
    : ordinary_bytes_(given.max_tx_udp_payload_size) {
  if (quic::kWindowFollowsShortestRoundTrip)
    path_ = find_copy(block, quic::path_info(connection), sizeof(quic::PathInfo));
  if (!may_lift) return;
  // The library makes its own copy of the token.
  static_assert(offsetof(ngtcp2_settings, max_tx_udp_payload_size) < offsetof(ngtcp2_settings, token));
  settings_ = find_copy(block, given, offsetof(ngtcp2_settings, token));
  if (settings_ == nullptr) return;
  lift_packet_size(2 * ordinary_bytes_);
  const bool confirmed = ngtcp2_conn_get_path_max_tx_udp_payload_size(connection) == 2 * ordinary_bytes_;
  restore_packet_size();
  if (!confirmed) settings_ = nullptr;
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
  if (path_ != nullptr) path_->min_rtt = std::max(path_->min_rtt, static_cast<ngtcp2_duration>(least));
}

void QuicLimits::allow_probe() {
  if (path_ != nullptr && !quic::will_probe(*path_))
    path_->cwnd = std::max(path_->cwnd, path_->bytes_in_flight + 1);
}

}  // namespace aspen::net
