#include "core/modules/fitness/verdicts.h"

#include "core/base/mutant.h"

namespace aspen::fitness {
namespace {

constexpr DurationNs kSlowFactor = 4;
constexpr DurationNs kSlowMargin = 20 * kMillisecond;

}  // namespace

std::optional<DurationNs> agree_on_clock(std::optional<DurationNs> held, std::vector<DurationNs> known,
                                         size_t voters) {
  const size_t majority = (voters / 2) + 1;
  if (known.size() < majority || (held && ASPEN_MUTANT("fitness-ignores-the-majority-clock"))) return held;
  std::ranges::sort(known);
  const DurationNs earliest = known[known.size() - majority];
  return std::clamp(held.value_or(earliest), earliest, known[majority - 1]);
}

void DiskJudge::judge(std::optional<DurationNs> own, std::span<const Beat> peers) {
  if (peers.size() < 2) slow_ = false;  // the others cannot do without it
  const bool rested = idle();
  idle_rounds_ = own ? 0 : std::min(idle_rounds_ + 1, kIdleRounds);
  if (!own) return;
  recent_ = {std::min(*own, kSyncDelayMax), recent_[0]};
  size_t compared = 1;
  size_t faster = 0;
  for (const Beat& peer : peers) {
    // An old figure upholds a verdict, but does not found one.
    if (!peer.sync_delay || (peer.idle && !slow_)) continue;
    ++compared;
    const DurationNs usual = ASPEN_MUTANT("fitness-slow-without-comparing") ? 0 : *peer.sync_delay;
    if (*own >= (kSlowFactor * usual) + kSlowMargin) ++faster;
  }
  const bool outrun = 2 * faster > compared;
  if (rested && !outrun) slow_ = false;
  contrary_rounds_ = outrun == slow_ ? 0 : contrary_rounds_ + 1;
  if (contrary_rounds_ < rounds_) return;
  slow_ = outrun;
  contrary_rounds_ = 0;
}

}  // namespace aspen::fitness
