// Which size a connection's packets may have beyond the ordinary one.
//
// A large packet saves CPU time, but more is lost with it, and the loss takes longer to notice. So the size
// starts at one datagram and grows with the bytes that are acknowledged. A loss ends large packets for a
// pause, which doubles while they keep being lost. That also covers a path that drops all of them.
//
// Thread safety: none.
#pragma once

#include <cstddef>

#include "core/base/time.h"
#include "core/rt/backoff.h"

namespace aspen::net {

// A subprotocol without streams, whose version says what both ends take.
inline constexpr uint64_t kLargePacketsSubprotocol = 31;
inline constexpr uint32_t kLargeDatagramsVersion = 1;
inline constexpr uint32_t kTrainsVersion = 2;

// On a longer path, the repair of a train costs more than trains save.
inline constexpr DurationNs kTrainRoundTripMax = 5 * kMillisecond;

class PacketGrowth {
 public:
  size_t bytes_max(uint64_t bytes_per_second) const;
  void sent_large(TimeNs now) { large_since_ = std::min(large_since_, now); }
  void acknowledged(size_t bytes, TimeNs now);
  void lost(TimeNs now);

 private:
  static constexpr DurationNs kPauseMin = 50 * kMillisecond;
  static constexpr DurationNs kPauseMax = 4 * kSecond;

  uint64_t clean_bytes_ = 0;  // acknowledged since the last loss and its pause
  TimeNs large_since_ = kNever;
  TimeNs paused_until_ = 0;
  rt::Backoff pauses_ = rt::Backoff::eager(kPauseMin, kPauseMax);
};

// Finds out whether a path carries jumbo frames, with padded probes (RFC 8899). The QUIC library searches
// only up to kPacketBytesMax.
class JumboSearch {
 public:
  // `first_hop_bytes`: the largest UDP payload of the route.
  JumboSearch(size_t first_hop_bytes, TimeNs now) : began_(now), trying_(first_hop_bytes) {}

  // The size of the probe to send now, or 0.
  size_t next_probe() const;
  void probe_sent() { in_flight_ = true; }
  void probe_ended(size_t bytes, bool acknowledged);
  // 0 unless a probe has arrived.
  size_t datagram_bytes() const { return found_ ? trying_ : 0; }
  // It found nothing, and the path may have changed since.
  bool outdated(TimeNs now) const { return !found_ && now - began_ > 600 * kSecond; }

 private:
  TimeNs began_;
  size_t trying_;
  size_t losses_ = 0;
  bool in_flight_ = false;
  bool found_ = false;
};

}  // namespace aspen::net
