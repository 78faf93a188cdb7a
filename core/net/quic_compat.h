// The differences between ngtcp2 0.12 (Debian 12) and 1.x. No other file tests the library's version.
//
// 1.x also asserts that the timestamps given to a connection never decrease; Link::quic_time() ensures that.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include "core/base/bytes.h"
#include "core/base/time.h"

namespace aspen::net::quic {

#if NGTCP2_VERSION_NUM >= 0x010000

using CloseError = ngtcp2_ccerr;
using CidStatus = ngtcp2_connection_id_status_type;
using PathInfo = ngtcp2_conn_info;

inline constexpr auto kApplicationClose = NGTCP2_CCERR_TYPE_APPLICATION;
// How long before its due time the library lets a paced packet go.
inline constexpr DurationNs kPacingSlack = 0;
inline constexpr bool kWindowFollowsShortestRoundTrip = false;

inline constexpr auto& set_application_error = ngtcp2_ccerr_set_application_error;
inline constexpr auto& set_library_error = ngtcp2_ccerr_set_liberr;
inline constexpr auto& set_tls_alert = ngtcp2_ccerr_set_tls_alert;

inline CloseError received_close(ngtcp2_conn* connection) {
  return *ngtcp2_conn_get_ccerr(connection);
}

inline PathInfo path_info(ngtcp2_conn* connection) {
  PathInfo info{};
  ngtcp2_conn_get_conn_info(connection, &info);
  return info;
}

// In bytes per nanosecond; 0 if the library carries an early or late burst over to the next by itself.
inline double pacing_rate(const PathInfo& /*path*/) {
  return 0;
}

// Whether pacing_rate() has the gain of BBR's start.
inline bool is_starting(const PathInfo& /*path*/) {
  return false;
}

// Whether the library will send a probe if the packets in flight are lost.
inline bool will_probe(const PathInfo& /*path*/) {
  return true;
}

inline size_t own_cid_count(ngtcp2_conn* connection) {
  return ngtcp2_conn_get_scid(connection, nullptr);
}

inline void shutdown_stream(ngtcp2_conn* connection, int64_t stream, uint64_t code) {
  ngtcp2_conn_shutdown_stream(connection, 0, stream, code);
}

inline BytesView token(const ngtcp2_pkt_hd& initial) {
  return as_bytes(initial.token, initial.tokenlen);
}

inline void set_retry_token(ngtcp2_settings& settings, const ngtcp2_pkt_hd& initial) {
  settings.token = initial.token;
  settings.tokenlen = initial.tokenlen;
  settings.token_type = NGTCP2_TOKEN_TYPE_RETRY;
}

inline void set_original_cid(ngtcp2_transport_params& params, const ngtcp2_cid& cid) {
  params.original_dcid = cid;
  params.original_dcid_present = 1;
}

#else

using CloseError = ngtcp2_connection_close_error;
using CidStatus = int;
using PathInfo = ngtcp2_conn_stat;

inline constexpr auto kApplicationClose = NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_APPLICATION;
inline constexpr DurationNs kPacingSlack = kMillisecond;
inline constexpr bool kWindowFollowsShortestRoundTrip = true;

inline constexpr auto& set_application_error = ngtcp2_connection_close_error_set_application_error;
inline constexpr auto& set_library_error = ngtcp2_connection_close_error_set_transport_error_liberr;
inline constexpr auto& set_tls_alert = ngtcp2_connection_close_error_set_transport_error_tls_alert;

inline CloseError received_close(ngtcp2_conn* connection) {
  CloseError error{};
  ngtcp2_conn_get_connection_close_error(connection, &error);
  return error;
}

inline PathInfo path_info(ngtcp2_conn* connection) {
  PathInfo info{};
  ngtcp2_conn_get_conn_stat(connection, &info);
  return info;
}

inline double pacing_rate(const PathInfo& path) {
  return path.pacing_rate;  // 0 with CUBIC
}

inline bool is_starting(const PathInfo& path) {
  return path.pacing_rate * kSecond > 2.5 * static_cast<double>(path.delivery_rate_sec);
}

inline bool will_probe(const PathInfo& path) {
  return path.loss_detection_timer != UINT64_MAX;
}

inline size_t own_cid_count(ngtcp2_conn* connection) {
  return ngtcp2_conn_get_num_scid(connection);
}

inline void shutdown_stream(ngtcp2_conn* connection, int64_t stream, uint64_t code) {
  ngtcp2_conn_shutdown_stream(connection, stream, code);
}

inline BytesView token(const ngtcp2_pkt_hd& initial) {
  return as_bytes(initial.token.base, initial.token.len);
}

inline void set_retry_token(ngtcp2_settings& settings, const ngtcp2_pkt_hd& initial) {
  settings.token = initial.token;
}

inline void set_original_cid(ngtcp2_transport_params& params, const ngtcp2_cid& cid) {
  params.original_dcid = cid;
}

#endif

}  // namespace aspen::net::quic
