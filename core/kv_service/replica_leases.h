// The leases of a member's replica: what connects their keeper (lease_keeper.h) to its log and its state.
//
// Thread safety: none; the engine thread.
#pragma once

#include <set>

#include "core/kv/state_machine.h"
#include "core/kv_service/lease_keeper.h"
#include "core/raft/driver.h"

namespace aspen::node {

class ReplicaLeases final : LeaseHost {
 public:
  // As Replica::forgets.
  using Forgets = std::function<bool(const kv::Command&)>;
  // Both outlive it; it takes the machine's news of leases.
  ReplicaLeases(rt::Executor& executor, raft::Driver& driver, kv::StateMachine& machine,
                kv::Keyspace keyspace, Forgets forgets, std::function<bool()> may_checkpoint);
  ~ReplicaLeases();

  // Lets time run; until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

  // As of LeaseHost and the keeper.
  void confirm(Confirmed ready) override;
  void keep_alive(std::vector<kv::LeaseId> ids, LeaseKeeper::Kept done);
  Result<DurationNs> remaining(kv::LeaseId id) { return keeper_.remaining(id, now()); }
  Result<> stamp(kv::Command& command) { return keeper_.stamp(command, now()); }

 private:
  std::optional<raft::Term> reign() const override;
  raft::Index applied() const override { return machine_.applied(); }
  raft::Index last_index() const override { return driver_.core().last_index(); }
  std::vector<kv::LeaseClock::Lease> leases() const override;
  std::optional<kv::Lease> find(kv::LeaseId id) const override;
  kv::DueLeases due_put_leases(kv::LeaseEnd from, DurationNs time) const override;
  void expire(std::vector<kv::LeaseId> ids, Proposed done) override;
  DurationNs lease_time() const override;
  bool may_checkpoint() override { return may_checkpoint_(); }
  void checkpoint(kv::LeaseCheckpoint checkpoint, Proposed done) override;
  void propose(const kv::Command& command, Proposed done);

  // Not the turn's time, which may be older than a keep-alive that came in it.
  TimeNs now() const { return executor_.env().now(); }

  rt::Executor& executor_;
  raft::Driver& driver_;
  kv::StateMachine& machine_;
  const kv::Keyspace keyspace_;
  const Forgets forgets_;
  const std::function<bool()> may_checkpoint_;
  // Those that cannot end, because damage hides their keys. They must not hold up the others.
  const std::shared_ptr<std::set<kv::LeaseId>> endless_ = std::make_shared<std::set<kv::LeaseId>>();
  LeaseKeeper keeper_;
};

}  // namespace aspen::node
