// What a node concludes from its own figures and those of its peers.
#pragma once

#include <array>
#include <span>

#include "core/modules/fitness/protocol.h"

namespace aspen::fitness {

// A majority's clocks are not before `earliest`, and a majority's are not after `latest`.
struct ClockBounds {
  DurationNs earliest, latest;

  DurationNs clamp(DurationNs offset) const { return std::clamp(offset, earliest, latest); }
};

// `known` has the offsets of the voters that are heard. Empty if they are no majority.
std::optional<ClockBounds> bound_clock(std::vector<DurationNs> known, size_t voters);

class DiskJudge {
 public:
  // So many rounds with syncs, one after the other, change the verdict.
  explicit DiskJudge(int rounds) : rounds_(rounds) {}

  // `own` is empty if nothing was synced in this round. `peers` are those that answer.
  void judge(std::optional<DurationNs> own, std::span<const Beat> peers);
  bool slow() const { return slow_ && !idle(); }
  bool idle() const { return idle_rounds_ >= kIdleRounds; }
  // The worst of the last rounds, so that a peer is not blamed for what all suffer in turn.
  std::optional<DurationNs> delay() const { return std::ranges::max(recent_); }

 private:
  static constexpr int kIdleRounds = 10;

  int rounds_;
  bool slow_ = false;
  int contrary_rounds_ = 0;
  int idle_rounds_ = kIdleRounds;
  std::array<std::optional<DurationNs>, 2> recent_;
};

}  // namespace aspen::fitness
