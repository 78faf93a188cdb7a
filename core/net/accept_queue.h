// Holds the first packets of new connections while those of established ones are waiting to be read. A
// handshake costs as much as a hundred other packets. QUIC and the lab's transport both use it.
//
// The newest dial goes first: under overload, the oldest would time out during its handshake. Relayed
// ones go last, so that they do not overtake the direct dial that they race.
//
// Bounds: the owner counts size() against its limit of handshakes.
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/base/bytes.h"
#include "core/rt/executor.h"

namespace aspen::net {

class AcceptQueue {
 public:
  static constexpr size_t kShortMax = 16;
  static constexpr size_t kBusyPackets = 8;                    // in one turn; then more are probably waiting
  static constexpr size_t kPacketsPerHandshake = 128;          // at most, so that a busy node still accepts
  static constexpr DurationNs kWaitMax = 1500 * kMillisecond;  // a dialer that still waits repeats its packet

  explicit AcceptQueue(rt::Executor& executor) : executor_(executor), timer_(executor, [this] { next(); }) {}

  // For every packet that the endpoint receives.
  void count_packet() { ++packets_; }
  uint64_t packets() const { return packets_; }
  bool contains(BytesView dial) const;
  // `accept` runs in a later turn, or never. Requires: !contains(dial).
  void add(Bytes dial, std::function<void()> accept, bool relayed = false);
  size_t size() const { return waiting_.size(); }

 private:
  struct Waiting {
    Bytes dial;
    TimeNs since;
    std::function<void()> accept;
  };

  void next();

  rt::Executor& executor_;
  std::deque<Waiting> waiting_;
  uint64_t packets_ = 0;
  uint64_t packets_at_look_ = 0;
  uint64_t packets_at_accept_ = 0;
  rt::Timer timer_;
};

}  // namespace aspen::net
