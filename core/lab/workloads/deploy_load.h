// Hosts are replaced by other releases of their program, in good order or abruptly, while daemons take
// events, migrate and are drained, and machines fail. The releases differ in their outputs, in their results,
// or by raising. Each daemon passes its entries to a ledger. In the end an operator goes back through the
// releases until no daemon is diverged.
//
// Oracles:
//   "history keeps its meaning"  each acknowledged event is in the state once, as its reply said, and one
//   that
//                                raised is not; unless a divergence was reported and accepted
//   "outputs arrive once"        the ledger equals the state; after an accept, it has no entry twice and gets
//                                new ones
//   "replays are marked"         under a version, an event with `replaying` has run before
//   "daemons recover"            one of the releases restores each daemon
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/daemon/daemons.h"

namespace aspen::lab {

class DeployLoad final : public Load {
 public:
  DeployLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  struct Sent {
    std::string daemon;
    std::optional<bool> applied = {};  // none: unknown
    std::optional<Bytes> reply = {};
    bool ran = false;
  };
  struct Program {
    uint64_t incarnation = UINT64_MAX;
    std::map<std::string, uint64_t> registrations = {};  // by kind
  };

  void start_programs();
  rt::Task<Result<>> run_program(rt::Cx& cx, Visit at, std::string kind);
  void process(daemon::Daemons& daemons, uint64_t registration, uint32_t release, const daemon::Work& work,
               Bytes& state);
  void redeploy(const Visit& at, bool orderly);
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  rt::Task<Result<>> spawn(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> change(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> send_event(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  rt::Task<Result<Bytes>> restore(rt::Cx& cx, Visit at, std::string name);
  // Empty if the daemon's final state is right.
  std::string check_events(const std::string& name, const Bytes& state) const;

  World& world_;
  Cluster& cluster_;
  uint32_t release_ = 1;                  // that programs get when they start
  std::map<uint64_t, Program> programs_;  // by machine
  std::vector<Sent> sent_;
  std::set<std::string> spawned_;
  bool accepted_ = false;  // an operator has tried to
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
