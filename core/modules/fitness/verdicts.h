// What a node concludes from its own figures and those of its peers.
#pragma once

#include <array>
#include <span>

#include "core/modules/fitness/protocol.h"

namespace aspen::fitness {

// Moves `held` no further than a majority of the voters' clocks demands. `known` has the offsets of those
// that are heard. Without a held one it is the earliest that is possible, because stamps cannot be taken
// back.
std::optional<DurationNs> agree_on_clock(std::optional<DurationNs> held, std::vector<DurationNs> known,
                                         size_t voters);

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
