// What a leader stores of its lease clock, so that TTLs keep running under the next leader. No I/O.
//
// A lease's end is stored once, when it has not been renewed for a while. After that only the lease time is
// stored, which ages all such leases with one small write. A lease that is renewed regularly costs no writes.
//
// Invariant: no keep-alive is acknowledged while the log has, or may get, an earlier end of its lease.
// Thread safety: none; the engine thread. It lasts for one term.
#pragma once

#include "core/kv/lease_clock.h"

namespace aspen::kv {

class LeaseCheckpoints {
 public:
  // A shorter lease gets all its time from each new leader, because its holder needs that to find the leader.
  static constexpr DurationNs kTtlMin = 4 * kSecond;
  // A change of leader adds up to a tenth of the TTL, within these bounds.
  static constexpr DurationNs kPeriodMin = 500 * kMillisecond;
  static constexpr DurationNs kPeriodMax = 60 * kSecond;
  // If the lease is known to be renewed, it adds up to half of the TTL or this.
  static constexpr DurationNs kSilenceMax = 300 * kSecond;

  // All other times are those of the LeaseClock, which says `now` where the log says `stored`.
  LeaseCheckpoints(DurationNs stored, DurationNs now) : offset_(stored - now), taken_at_(now) {}

  void added(const LeaseClock::Lease& lease, DurationNs now);
  void removed(LeaseId id);
  // Returns whether the keep-alive may be acknowledged. If not, ask again after the next stored().
  bool renewed(LeaseId id, DurationNs arrived);

  bool is_due(DurationNs now) const;
  // The same one until stored(). Requires: is_due().
  const LeaseCheckpoint& take(DurationNs now);
  void stored();

 private:
  struct State {
    DurationNs ttl = 0;
    DurationNs began = 0;  // its latest grant or keep-alive
    DurationNs due = 0;    // when its end is to be stored
    bool has_end = false;  // in the log
  };

  void await_silence(LeaseId id, State& lease, bool is_renewed);
  void set_has_end(State& lease, bool has_end);

  const DurationNs offset_;
  DurationNs taken_at_;
  std::map<LeaseId, State> leases_;
  std::set<std::pair<DurationNs, LeaseId>> by_due_;  // those without an end
  std::map<DurationNs, size_t> periods_;             // how many of those with an end want each
  std::set<LeaseId> outdated_;                       // whose ends have to go
  std::optional<LeaseCheckpoint> taken_;
};

}  // namespace aspen::kv
