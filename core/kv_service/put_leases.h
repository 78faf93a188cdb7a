// Runs the put leases (kv/leases.h) for one reign of a leader. It reads the due ones from the state, and
// keeps only the earliest end in memory. A keep-alive is a write.
//
// All times are lease time, as the log has it. Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/lease_keeper.h"

namespace aspen::node {

class PutLeases : public std::enable_shared_from_this<PutLeases> {
 public:
  PutLeases(LeaseHost& host, DurationNs now) : host_(host), now_(now), stored_at_(now) {}

  // Ends no lease that still lasted at `spared`.
  void tick(DurationNs now, DurationNs spared);
  // The end of a lease that begins now.
  DurationNs begin(DurationNs ttl, DurationNs arrived);
  void granted(kv::LeaseEnd end);
  // Renews those that have no entry in `ttls` yet.
  void keep_alive(std::vector<kv::LeaseId> ids, std::vector<DurationNs> ttls, DurationNs arrived,
                  LeaseKeeper::Kept done);

  // Of the leases that have begun lately, or kNever.
  DurationNs shortest_ttl() const { return now_ < shortest_until_ ? shortest_ttl_ : kNever; }
  // As LeaseKeeper::idle_time.
  DurationNs idle_time(DurationNs now) const;

 private:
  bool checkpoint_is_due() const;
  void expire();

  LeaseHost& host_;
  DurationNs now_;
  DurationNs due_by_ = 0;
  DurationNs stored_at_;
  std::optional<kv::LeaseEnd> first_ = kv::LeaseEnd();  // as in kv::DueLeases
  bool expiring_ = false;                               // a proposal is on its way
  std::multiset<kv::LeaseId> renewing_;
  DurationNs renewed_until_ = 0;
  DurationNs shortest_ttl_ = kNever;
  DurationNs shortest_until_ = 0;
};

}  // namespace aspen::node
