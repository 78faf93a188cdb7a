// The daemons that need attention: how many have each kind of problem, and the worst ones by name.
#pragma once

#include <array>

#include "core/module/module.h"

namespace aspen::daemon {

inline constexpr size_t kDaemonsNamedMax = 20;  // of those with problems
inline constexpr DurationNs kDaemonListingTimeMax = 10 * kSecond;
// The gauges of daemons are kept this long, or for that multiple of the time that their listing took.
inline constexpr DurationNs kDaemonGaugesTime = 5 * kSecond;
inline constexpr int64_t kDaemonListingPauseFactor = 10;

struct DaemonProblems {
  // The worst come first.
  enum class Kind : uint8_t { diverged, failing, fatal, stuck, unhosted, revoked, quarantining, differed };
  struct Daemon {
    Kind kind = Kind::diverged;
    std::string name;
    std::string problem;  // a sentence that names it
  };

  // Takes those fields of a daemon::Info. A daemon without a problem is only counted.
  void add(std::string name, std::string_view phase, std::string problem);
  // As core/module/series.h describes them.
  module::Counters gauges() const;
  // `listed` is how the listing ended; none: there was no quorum to try.
  module::Diagnosis diagnosis(const std::optional<Result<>>& listed) const;

  uint64_t checked = 0;
  std::array<uint64_t, 8> counts = {};  // by Kind
  std::vector<Daemon> named = {};       // by Kind; at most kDaemonsNamedMax
};

}  // namespace aspen::daemon
