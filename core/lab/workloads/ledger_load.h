// Accounts move money by one-way calls and timers, through rolling deploys. Each release credits with a new
// method, which the hosts of earlier ones lack. Credits raise and hang, and users retry the dead letters.
// Some transfers are sent twice with one idempotency key. Another actor passes calls on, and is deleted again
// and again.
//
// Oracles, after the faults end:
//   "money is kept"       the balances and the dead letters add up to 0, also after the letters are retried
//   "transfers count once" an acknowledged transfer is debited once, and credited or a dead letter once
//   "deleted stays deleted" no call counts both before and after a deletion
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/daemon/actors/actors.h"

namespace aspen::lab {

class LedgerLoad : public Load {
 public:
  LedgerLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  // Deploys the last release everywhere. finish() has to follow after the visits have ended.
  void settle();
  void finish() override;

 private:
  struct Program {
    uint64_t incarnation = 0;
    uint64_t registration = 0;
    int release = 0;
  };
  // How often each entry occurs in the states and the dead letters.
  using Entries = std::map<std::string, int>;

  void start_programs();
  rt::Task<Result<>> run_program(rt::Cx& cx, Visit at);
  void run_method(Visit& at, const Program& program, const daemon::ActorWork& work, Bytes& state) const;
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  rt::Task<Result<>> transfer(rt::Cx& cx, Visit at, size_t number);
  rt::Task<Result<>> retry_letters(rt::Cx& cx, Visit at, size_t count_max);
  rt::Task<Result<std::optional<Entries>>> read_entries(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  void check(const Entries& entries);

  World& world_;
  Cluster& cluster_;
  std::map<uint64_t, Program> programs_;  // by machine
  int release_ = 0;
  std::vector<bool> acknowledged_;  // by transfer
  size_t passed_ = 0;
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
