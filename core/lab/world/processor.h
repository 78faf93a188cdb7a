// Cores that several hosts share. They take turns in slices, as under a fair scheduler.
//
// A host that gets a core runs turns for up to a slice. It pays for them afterwards, and waits until it has.
// While a processor lives, it charges for this thread's checks of signatures. It also remembers their
// results, because all hosts check the same ones.
//
// Lifetime: outlives its hosts, and is the only one. Thread safety: none.
#pragma once

#include <deque>
#include <unordered_map>

#include "core/crypto/key.h"
#include "core/lab/world/events.h"

namespace aspen::lab {

// Round figures for the real engine on one slow core.
inline constexpr DurationNs kTurnCost = 10 * kMicrosecond;
inline constexpr DurationNs kPacketCost = 15 * kMicrosecond;  // at each end
inline constexpr DurationNs kByteCost = 15;                   // at each end
inline constexpr DurationNs kSignatureCost = 100 * kMicrosecond;
inline constexpr DurationNs kHandshakeCost = 1250 * kMicrosecond;  // at each end

class Processor {
 public:
  static constexpr DurationNs kTimeSlice = 3 * kMillisecond;

  Processor(Events& events, size_t cores);
  ~Processor();
  Processor(const Processor&) = delete;
  Processor& operator=(const Processor&) = delete;

  // `work` runs when a core is free, and `paid` once it has had the time that it was charged.
  void run(Events::Action work, Events::Action paid);
  // To the work that is running.
  void charge(DurationNs cost) { bill_ += cost; }
  bool slice_is_over() const { return bill_ >= kTimeSlice; }
  DurationNs used() const { return used_; }

 private:
  struct Job {
    Events::Action work;
    Events::Action paid;
    DurationNs debt = 0;
  };

  static bool verify(const NodeId& key, BytesView message, BytesView signature);
  void dispatch();

  Events& events_;
  size_t free_cores_;
  std::deque<Job> ready_;
  DurationNs bill_ = 0;
  DurationNs used_ = 0;
  crypto::Verifier real_verifier_;
  std::unordered_map<Bytes, bool> verdicts_;
};

}  // namespace aspen::lab
