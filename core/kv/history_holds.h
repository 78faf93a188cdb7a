// The revisions that open branches and lists ask the leader not to compact.
//
// Holds are not in the log: they take no revision, and a ticket that can only read has them too. A node
// repeats its request (kv_service/history_holder.h), and a request lapses by itself, so a process that dies
// leaves nothing behind. A new leader holds everything until the nodes have had the time to find it.
//
// Invariants: at most one hold per second of kLapseTime is stored, however many nodes ask.
// Thread safety: none.
#pragma once

#include <map>

#include "core/kv/compaction_policy.h"
#include "core/kv/limits.h"

namespace aspen::kv {

class HistoryHolds {
 public:
  static constexpr DurationNs kLapseTime = 30 * kSecond;

  void hold(uint64_t revision, TimeNs now);
  // As CompactionPolicy::sample.
  void sample(uint64_t applied, TimeNs now) { too_old_.sample(applied, now); }
  // How far the store may be compacted. No hold keeps what is older than limits::kBranchHoldTime.
  uint64_t compactable(uint64_t applied, TimeNs now) const;

 private:
  std::map<TimeNs, uint64_t> oldest_by_end_;
  CompactionPolicy too_old_{{.keep_time = limits::kBranchHoldTime}};
};

}  // namespace aspen::kv
