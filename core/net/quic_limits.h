// Lifts ngtcp2's limits on the packet size and the window for single packets.
//
// The library takes that limit once, and also makes it the unit of congestion control. Set to the size of a
// train, it would keep every window above 127 KB, and turn MTU discovery off. It has no setter. So this class
// finds the connection's copy of the public ngtcp2_settings, in memory from our allocator, and changes two
// fields during a write. That is outside the library's API. Its getters must confirm the change, or else
// packets stay ordinary.
//
// Thread safety: none.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <span>

#include "core/base/time.h"
#include "core/net/quic_compat.h"

namespace aspen::net {

class QuicLimits {
 public:
  QuicLimits() = default;
  // `block` is the connection's memory, and `given` what it was just made with. Without `may_lift` it is not
  // available().
  QuicLimits(ngtcp2_conn* connection, std::span<char> block, const ngtcp2_settings& given, bool may_lift);

  bool available() const { return settings_ != nullptr; }
  // These two require available().
  void lift_packet_size(size_t bytes);
  void restore_packet_size();
  // Version 0.12 keeps the window under three times the bytes of the shortest round trip. On the shortest
  // paths that is less than two trains, so the ends would work in turn.
  void raise_shortest_round_trip(DurationNs least);
  // Version 0.12 sends no probe for lost packets that carried only datagrams. If those fill the window,
  // nothing can ever leave again. In that state, this makes space for one packet.
  void allow_probe();

 private:
  ngtcp2_settings* settings_ = nullptr;
  quic::PathInfo* path_ = nullptr;  // the library's own, of version 0.12 only
  size_t ordinary_bytes_ = 0;
};

}  // namespace aspen::net
