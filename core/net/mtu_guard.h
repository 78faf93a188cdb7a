// Black hole detection for one connection (RFC 8899, section 4.3).
//
// ngtcp2 raises the packet size by probing and never lowers it, so a path whose MTU shrinks would lose the
// same data forever. After a large packet, the stream data then in flight must be acknowledged by a deadline.
// Otherwise packets return to QUIC's minimum size, for a period that doubles with each failure. This needs no
// ICMP. A false alarm only makes packets smaller for a second.
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/base/time.h"
#include "core/net/datagram_socket.h"
#include "core/rt/backoff.h"

namespace aspen::net {

class MtuGuard {
 public:
  // Fits every path that QUIC supports.
  static constexpr size_t kSafeBytes = 1200;

  explicit MtuGuard(size_t route_bytes) : route_bytes_(route_bytes) {}

  // The peer is on this host, so the packet size is known without probing.
  bool local() const { return route_bytes_ > kPacketBytesMax; }
  size_t route_bytes() const { return route_bytes_; }
  size_t packet_bytes_max(TimeNs now) const { return now < small_until_ ? kSafeBytes : route_bytes_; }
  // For every packet but MTU probes.
  void sent(size_t bytes) { unchecked_bytes_ = std::max(unchecked_bytes_, bytes); }

  bool needs_check() const { return unchecked_bytes_ > kSafeBytes && deadline_ == kNever; }
  void begin_check(TimeNs now, DurationNs probe_timeout) {
    checked_bytes_ = std::exchange(unchecked_bytes_, 0);
    deadline_ = now + std::max(3 * probe_timeout, local() ? kLocalCheckTimeMin : kCheckTimeMin);
  }
  bool check_due(TimeNs now) const { return now >= deadline_; }
  void end_check(TimeNs now, bool acknowledged) {
    deadline_ = kNever;
    if (acknowledged) {
      if (checked_bytes_ >= failed_bytes_) fallback_.reset();
      return;
    }
    failed_bytes_ = checked_bytes_;
    unchecked_bytes_ = 0;
    small_until_ = now + fallback_.next();
  }

 private:
  static constexpr DurationNs kCheckTimeMin = 30 * kMillisecond;
  // On one host a busy peer is far likelier than a black hole, and a false alarm costs more.
  static constexpr DurationNs kLocalCheckTimeMin = 200 * kMillisecond;
  static constexpr DurationNs kFallbackMin = kSecond;
  static constexpr DurationNs kFallbackMax = 600 * kSecond;

  size_t route_bytes_;
  // The largest packet since the last check began, in the current check, and in the last failed one.
  size_t unchecked_bytes_ = 0;
  size_t checked_bytes_ = 0;
  size_t failed_bytes_ = 0;
  TimeNs deadline_ = kNever;
  TimeNs small_until_ = 0;
  rt::Backoff fallback_{kFallbackMin, kFallbackMax};
};

}  // namespace aspen::net
