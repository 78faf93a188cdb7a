// When the leader compacts the store by itself: how far back revisions stay readable.
//
// The log has no clock to ask for the revision of an hour ago, so samples are taken of how far the store was
// at what time. A compaction is a command of its own, so one is due only when it frees enough: else an idle
// store would compact its own compactions for ever.
//
//   CompactionPolicy policy({.keep_revisions = 100'000});
//   policy.sample(machine.applied(), now);                       // every second or so
//   if (auto to = policy.due(machine.applied(), machine.compacted(), now)) propose_compact(*to);
//
// Invariants: a revision that the options say is kept is never given; at most kSamplesMax samples of each
// kind, besides those of the last kShortTime. Thread safety: none.
#pragma once

#include <deque>
#include <optional>

#include "core/base/time.h"

namespace aspen::kv {

class CompactionPolicy {
 public:
  // What is kept by any of the two stays. Both 0: everything.
  struct Options {
    uint64_t keep_revisions = 0;  // the latest
    DurationNs keep_time = 0;     // what was the state this long ago, and all since
    uint64_t revisions_min = 64;  // that a compaction must free; requires: at least 2
    uint64_t bytes_max = 0;       // beyond this, only kShortTime of the history stays; 0: no limit
    bool keeps_all() const { return keep_revisions == 0 && keep_time == 0; }
  };
  static constexpr size_t kSamplesMax = 64;
  static constexpr DurationNs kShortTime = 10 * kSecond;  // for the reads and transactions that are under way

  static constexpr DurationNs kLongTime = 86'400 * kSecond;  // for a part in kSamplesMax of `bytes_max`

  explicit CompactionPolicy(Options options) : options_(options) {}

  // Requires: neither goes back. A member that begins to lead begins with an empty policy.
  void sample(uint64_t applied, TimeNs now);
  // With all the bytes that went into the history so far. Requires: none of the three goes back.
  void sample_bytes(uint64_t applied, uint64_t bytes, TimeNs now);
  // What to compact to.
  std::optional<uint64_t> due(uint64_t applied, uint64_t compacted, TimeNs now) const;

 private:
  struct Sample {
    TimeNs time;
    uint64_t revision;
    uint64_t bytes = 0;
  };

  const Options options_;
  std::deque<Sample> samples_;
  std::deque<Sample> sizes_;       // of the history that is kept
  uint64_t too_large_before_ = 0;  // revision
};

}  // namespace aspen::kv
