// By how much a node stretches the mesh's times while it, or the mesh around it, is overloaded. This is the
// local health multiplier of Lifeguard (Dadgar et al. 2018).
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/base/mutant.h"
#include "core/base/time.h"

namespace aspen::mesh {

// A planted bug: lateness makes work in every way that the mesh guards against.
inline bool undamped() {
  return ASPEN_MUTANT("mesh-undamped");
}

class LocalHealth {
 public:
  static constexpr int64_t kFactorMax = 8;

  // `lateness` is the executor's. It counts for more among many `nodes`, where a wrong suspicion costs more.
  void set_time(TimeNs now, DurationNs lateness, size_t nodes) {
    const auto weight = std::clamp<int64_t>(static_cast<int64_t>(nodes), 10, 50);
    strain_ = std::clamp(std::max(strain_ - (now - now_), lateness * weight), DurationNs{0}, kStrainMax);
    now_ = now;
    if (lateness * weight >= kStrainPerStep) late_until_ = now + (2 * kStrainPerStep);
  }
  // A crowd overloads the members first, and its own timers may be on time meanwhile.
  void members_are_silent(size_t nodes) {
    const int64_t steps = static_cast<int64_t>(nodes) / kNodesPerStep;
    strain_ = std::clamp(kStrainPerStep * steps * steps, strain_, kStrainMax);
  }
  // A late answer, or a suspicion that was wrong. One sign a second changes nothing.
  void add_sign() { strain_ = std::min(strain_ + kSecond, kStrainMax); }

  int64_t factor() const {
    return undamped() || ASPEN_MUTANT("mesh-ignores-own-lateness")
               ? 1
               : std::min(1 + (strain_ / kStrainPerStep), kFactorMax);
  }
  bool strained() const { return factor() > 1; }
  // Strained because CPU time is short. Wrong suspicions may also come from broken paths.
  bool late() const { return strained() && now_ < late_until_; }
  DurationNs stretch(DurationNs time) const { return time * factor(); }

 private:
  static constexpr DurationNs kStrainPerStep = 2 * kSecond;
  static constexpr int64_t kNodesPerStep = 64;
  static constexpr DurationNs kStrainMax = kFactorMax * kStrainPerStep;

  TimeNs now_ = 0;
  TimeNs late_until_ = 0;
  DurationNs strain_ = 0;  // until it has worn off
};

}  // namespace aspen::mesh
