// Rooms publish numbered outputs to gateways and workers with each kind of delivery, which pause, stall,
// restart and die. The rooms migrate, crash on bad events and are rebalanced, and one exits. Their hosts
// close, die or pause, and come back with other versions. In an `orderly` run no host dies, and versions only
// rise.
//
// Oracles: those of OutputLedger, and
//   "code reads what it understands"  no version restores a newer snapshot or replays another's acknowledged
//                                     event, unless it is compatible
//   "daemons recover"                 on the version that ran them last; after an orderly run, on the newest
//   "a subscriber holds up no other daemon"
//   "hosts get their share"           by themselves, and then nothing moves
#pragma once

#include "core/lab/oracles/output_ledger.h"
#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/daemon/daemons.h"

namespace aspen::lab {

class OutputLoad final : public Load {
 public:
  // The client machines, in this order.
  static constexpr size_t kHosts = 4;
  static constexpr size_t kGateways = 2;
  static constexpr size_t kWorkers = 2;
  static constexpr size_t kMachines = kHosts + kGateways + kWorkers;

  OutputLoad(World& world, Cluster& cluster, bool orderly);
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  struct Program {
    uint64_t incarnation = 0;
    uint32_t version = 1;  // at its next registration
    uint64_t registration = 0;
    TimeNs stalled_until = 0;
    TimeNs absent_until = 0;
  };
  struct Bid {
    std::set<uint32_t> run_by = {};  // before it was acknowledged
    bool acknowledged = false;
  };

  Machine& machine(size_t index) { return *cluster_.client_machines()[index]; }
  void start_programs();
  rt::Task<Result<>> host(rt::Cx& cx, Visit at, Program& program);
  Result<Bytes> perform(const daemon::Work& work, uint32_t version, uint64_t& count);
  rt::Task<Result<>> read(rt::Cx& cx, Visit at, Program& program, OutputLedger::Account wanted);
  void disturb_host(Random& random);
  void pause_host(Machine& host, DurationNs time);
  void disturb_subscriber(Random& random);
  void deploy(size_t index, uint32_t version);
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  rt::Task<Result<uint64_t>> bid(rt::Cx& cx, Visit at, std::string room);
  rt::Task<Result<>> check_isolation(rt::Cx& cx, Visit at);
  rt::Task<Result<>> check_balance(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  const bool orderly_;
  OutputLedger ledger_{world_};
  std::array<Program, kMachines> programs_;
  uint32_t release_ = 1;
  std::vector<Bid> bids_;
  std::set<std::string> spawned_;
  bool wants_pause_ = false;  // of the next host that processes an event
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
