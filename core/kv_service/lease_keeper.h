// Runs the leases while this member leads: keeps their clock (kv/lease_clock.h), proposes to expire those
// that have run out, and answers keep-alives.
//
// A keep-alive counts from its arrival, and only if this member was still the leader after it (one round of
// ReadIndex for all that wait): another leader elected since gives it all its time, unless a checkpoint
// has its end. Then the keep-alive waits until that is withdrawn (kv/lease_checkpoints.h).
//
// One for a lease whose expiry is on its way waits until that is applied, or refused. While
// one waits to be confirmed, no lease ends that it may have come in time for.
//
// A keep-alive is confirmed only once what was committed before it is applied, and its holder may send no
// other before: leases must not age faster than they can be kept. So time goes in rounds, each until all that
// was in the log at its beginning is applied, and of a round a fifth of the shortest lease counts at most. A
// stall costs no lease more than that, however long it is; where writes are only slow, leases run out all the
// same.
//
//   keeper.tick(now);                                       // every kTickPeriod
//   keeper.granted(id, ttl, now);  keeper.removed(id);      // as the state machine applies it
//   keeper.keep_alive({7, 9}, now, [](Result<std::vector<DurationNs>> ttls) { ... });
//
// Thread safety: none; the engine thread. A callback may run inside the call it was given to.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "core/kv/command.h"
#include "core/kv/lease_checkpoints.h"
#include "core/kv/leases.h"
#include "core/raft/types.h"

namespace aspen::node {

class PutLeases;

// What the leases stand on: the replica, or a test's.
class LeaseHost {
 public:
  virtual ~LeaseHost() = default;
  // The term in which this member leads and can read its state; nothing when it does not.
  virtual std::optional<raft::Term> reign() const = 0;
  virtual raft::Index applied() const = 0;
  virtual raft::Index last_index() const = 0;
  // Without the put leases.
  virtual std::vector<kv::LeaseClock::Lease> leases() const = 0;
  virtual std::optional<kv::Lease> find(kv::LeaseId id) const = 0;
  // As many as one command should expire.
  virtual kv::DueLeases due_put_leases(kv::LeaseEnd from, DurationNs time) const = 0;
  // Puts the command in the log. Errors say whether it may still be applied.
  using Proposed = std::move_only_function<void(Result<>)>;
  virtual void expire(std::vector<kv::LeaseId> ids, Proposed done) = 0;
  // Of the last checkpoint.
  virtual DurationNs lease_time() const = 0;
  // False while the cluster's version has none.
  virtual bool may_checkpoint() = 0;
  virtual void checkpoint(kv::LeaseCheckpoint checkpoint, Proposed done) = 0;
  // Calls back when this member has turned out to lead still, and has applied what was committed before.
  using Confirmed = std::move_only_function<void(Result<>)>;
  virtual void confirm(Confirmed ready) = 0;
};

class LeaseKeeper {
 public:
  static constexpr DurationNs kTickPeriod = 50 * kMillisecond;
  static constexpr DurationNs kTickMax = 250 * kMillisecond;

  // `host` outlives it. With `all_renewed`, each lease has a holder that keeps it alive.
  explicit LeaseKeeper(LeaseHost& host, bool all_renewed = false)
      : host_(host), all_renewed_(all_renewed), clock_(kTickMax), alive_(std::make_shared<bool>(true)) {}

  void tick(TimeNs now);
  void granted(kv::LeaseId id, DurationNs ttl, TimeNs now);
  void removed(kv::LeaseId id);

  // Sets the times of a write that expires. Errors: NOT_LEADER.
  Result<> stamp(kv::Command& command, TimeNs now);
  void granted_by_put(kv::LeaseEnd end);

  // What each lease was granted for, from the keep-alive's arrival on; 0: there is no such lease (any more).
  // Errors: NOT_LEADER; those of confirm(); SHUTDOWN.
  using Kept = std::move_only_function<void(Result<std::vector<DurationNs>>)>;
  void keep_alive(std::vector<kv::LeaseId> ids, TimeNs now, Kept done);
  // What it has left. Requires: this member was just confirmed as leader. Errors: NOT_FOUND, NOT_LEADER.
  Result<DurationNs> remaining(kv::LeaseId id, TimeNs now);

  // For a simulation (rt/idle_time.h): how much time it can skip after the programs' `silence`. The leases
  // that their holders would renew meanwhile are put into `kept`.
  DurationNs idle_time(DurationNs silence, TimeNs now, std::vector<kv::LeaseId>& kept) const;
  // Ages all other leases.
  void skip(DurationNs time, TimeNs now, const std::vector<kv::LeaseId>& kept);

 private:
  struct Waiting {
    std::vector<kv::LeaseId> ids;
    kv::LeaseClock::Arrival arrived;
    Kept done;
  };
  void follow_role(TimeNs now);
  bool round_counts(TimeNs now);
  void expire();
  void checkpoint();
  void watch(kv::LeaseClock::Lease lease, TimeNs now);
  void expired(uint64_t reign, const std::vector<kv::LeaseId>& ids, const Result<>& result);
  void confirmed(Waiting waiting);
  void answer_waiting();

  LeaseHost& host_;
  const bool all_renewed_;
  kv::LeaseClock clock_;
  std::optional<kv::LeaseCheckpoints> checkpoints_;  // while it leads
  std::shared_ptr<PutLeases> puts_;                  // likewise
  DurationNs offset_ = 0;                            // from the clock's time to that of the log
  bool checkpointing_ = false;                       // a proposal is on its way
  raft::Term term_ = 0;                              // in which this member leads
  uint64_t reign_ = 0;                               // counts the times it began to
  raft::Index round_last_ = 0;                       // the round ends when this is applied
  TimeNs round_began_ = 0;
  std::multiset<kv::LeaseClock::Arrival> unconfirmed_;
  bool expiring_ = false;         // a proposal is on its way
  std::vector<Waiting> waiting_;  // for what becomes of it
  std::shared_ptr<bool> alive_;   // callbacks outlive a keeper that is closing
};

}  // namespace aspen::node
