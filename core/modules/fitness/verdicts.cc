#include "core/modules/fitness/verdicts.h"

#include "core/base/mutant.h"

namespace aspen::fitness {
namespace {

constexpr DurationNs kSlowFactor = 4;
constexpr DurationNs kSlowMargin = 20 * kMillisecond;
// Such a round counts twice, or a hung leader would cost leases of 5 s. Peers that stalled at the same moment
// have said so by then.
constexpr DurationNs kStallTime = 1400 * kMillisecond;
constexpr DurationNs kStallFactor = 20;

}  // namespace

std::optional<ClockBounds> bound_clock(std::vector<DurationNs> known, size_t voters) {
  const size_t majority = (voters / 2) + 1;
  if (known.size() < majority) return std::nullopt;
  std::ranges::sort(known);
  return ClockBounds{known[known.size() - majority], known[majority - 1]};
}

void DiskJudge::judge(std::optional<DurationNs> own, std::span<const Beat> peers) {
  if (peers.size() < 2) slow_ = false;  // the others cannot do without it
  const bool rested = idle();
  idle_rounds_ = own ? 0 : std::min(idle_rounds_ + 1, kIdleRounds);
  if (!own) return;
  recent_ = {std::min(*own, kSyncDelayMax), recent_[0]};
  size_t compared = 1;
  size_t faster = 0;
  size_t far_faster = 0;
  for (const Beat& peer : peers) {
    // An old figure upholds a verdict, but does not found one.
    if (!peer.sync_delay || (peer.idle && !slow_)) continue;
    ++compared;
    const DurationNs usual = ASPEN_MUTANT("fitness-slow-without-comparing") ? 0 : *peer.sync_delay;
    if (*own >= (kSlowFactor * usual) + kSlowMargin) ++faster;
    if (*own >= std::max(kStallTime, kStallFactor * usual)) ++far_faster;
  }
  const bool outrun = 2 * faster > compared;
  if (rested && !outrun) slow_ = false;
  contrary_rounds_ = outrun == slow_ ? 0 : contrary_rounds_ + (2 * far_faster > compared ? 2 : 1);
  if (contrary_rounds_ < rounds_) return;
  slow_ = outrun;
  contrary_rounds_ = 0;
}

}  // namespace aspen::fitness
