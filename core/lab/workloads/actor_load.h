// Nodes call actors while members and storeless nodes fail, and while hosts leave and return. Every node is a
// host. The methods are not deterministic: each run of one appends another random entry to the actor's list,
// or raises, or changes nothing. Some set a timer, and one actor tells another of its entries.
//
// Oracles, after the faults end:
//   "actors recover"       without any call, timers fire and outputs leave; then every actor answers
//   "calls count once"     an acknowledged call is in the list, a refused one is not, and none is there twice
//   "one history"          every reply describes a prefix of the final list, with all that was acknowledged
//                          before its call began
//   "effects happen once"  the receiver has the sender's entries in order, and each timer fired once
//
// A LedgerLoad runs beside it.
#pragma once

#include "core/lab/workloads/ledger_load.h"

namespace aspen::lab {

class ActorLoad : public Load {
 public:
  ActorLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override {
    stopped_ = true;
    ledger_.stop();
  }
  void finish() override;

 private:
  struct Sent {
    std::string actor;
    size_t size_min = 0;               // of the list in a reply from before the call
    std::optional<bool> applied = {};  // none: unknown
    std::optional<Bytes> reply = {};
  };

  void start_programs();
  rt::Task<Result<>> run_program(rt::Cx& cx, Visit at);
  void run_method(Visit& at, uint64_t registration, const daemon::ActorWork& work, Bytes& state) const;
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  rt::Task<Result<>> call(rt::Cx& cx, const Visit& at, std::string actor);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  void check_list(const std::string& actor, const Bytes& state);

  World& world_;
  Cluster& cluster_;
  LedgerLoad ledger_{world_, cluster_};
  std::map<uint64_t, uint64_t> incarnations_;   // that run the program, by machine
  std::map<uint64_t, uint64_t> registrations_;  // by machine
  std::vector<Sent> sent_;
  std::map<std::string, size_t> sizes_;  // the largest in a reply, by actor
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
