// Two daemons take payments, from senders and from an event log, and pass each on to a payee. Events raise,
// the payee is spawned late, hosts are replaced, daemons migrate, and users retry what is quarantined.
// A volatile view also follows the log, which has the payments with odd numbers.
//
// Oracles, after the faults end and all is retried:
//   "payments count once"  the payee has each acknowledged payment once, and no other twice; likewise the
//   view "daemons recover"      the quarantines become empty
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class PaymentLoad final : public Load {
 public:
  PaymentLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {
    // The log may not have its replica back when the store has.
    cluster.expendable = world.random("expendable").below(cluster.size());
  }
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  void start_programs();
  rt::Task<Result<>> run_program(rt::Cx& cx, Visit at);
  rt::Task<Result<>> set_up(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> pay(rt::Cx& cx, Visit at);
  rt::Task<Result<>> disturb(rt::Cx& cx, Visit at);
  // Fails until all payments have arrived.
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  std::map<uint64_t, uint64_t> incarnations_;  // of the programs, by machine
  std::map<uint64_t, uint64_t> registrations_;
  std::set<std::string> ready_;
  std::vector<bool> acknowledged_;  // by payment
  bool stopped_ = false;
  Result<> audited_ = fail(Code::INTERNAL, "the audit did not end");
};

}  // namespace aspen::lab
