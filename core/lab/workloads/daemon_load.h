// Nodes send events to daemons and migrate them while members and storeless nodes fail. Every node is a host.
// A daemon's state is the list of its events, and a reply is a checksum of that list. One daemon has a
// periodic timer and forwards its events to another; one is volatile. Operators force restarts and
// migrations.
//
// Oracles, after the faults end:
//   "daemons recover"      without any message, each daemon has exactly one object, and then it answers
//   "events apply once"    an acknowledged event is in the list, a refused one is not, none is there twice or
//                          out of its sender's order, and every reply agrees with the list
//   "one history"          all instances of a durable daemon get the same event and headers at each position
//   "outputs arrive once"  the receiver's list equals the forwarding daemon's
//   "histories verify"     in the seeds whose kind is signed, those outputs are the whole signed history
//   "timers resume"        without any message, the timer fires
//   "handles stay"         at all times: no operation for the life of a stopped daemon succeeds
//   "no orphan rows"       only the current checkpoint is stored, and nothing once the daemons are stopped
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/daemon/daemons.h"

namespace aspen::lab {

class DaemonLoad : public Load {
 public:
  DaemonLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 protected:
  static constexpr const char* kForwarder = "one";

  void start_programs();
  rt::Task<Result<>> spawn(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> send_events(rt::Cx& cx, Visit at, std::string name);

  World& world_;
  Cluster& cluster_;

 private:
  struct Sent {
    std::string daemon;
    std::string sender;
    std::optional<bool> applied = {};  // none: unknown
    std::optional<Bytes> reply = {};
  };
  struct Program {
    uint64_t incarnation = UINT64_MAX;
    std::map<uint64_t, std::pair<std::string, Bytes>> objects = {};  // name and state, by instance
  };

  rt::Task<Result<>> run_program(rt::Cx& cx, Visit at);
  rt::Task<Result<>> act(rt::Cx& cx, Visit at);
  void add_effects(daemon::Daemons& daemons, uint64_t registration, const daemon::Work& work);
  rt::Task<Result<>> force(rt::Cx& cx, Visit at, std::string name);
  rt::Task<Result<>> stop_respawned(rt::Cx& cx, Visit at);
  rt::Task<Result<>> use_old_handle(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit_effects(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit_signatures(rt::Cx& cx, Visit at);
  // Records a new event and returns its data.
  Bytes new_event(const Visit& at, const std::string& name, const char* route);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);
  size_t count_objects(const std::string& name) const;
  // Empty if the daemon's final state is right.
  std::string check_events(const std::string& name, const Bytes& state, std::span<const Sent> required) const;

  std::map<std::pair<std::string, uint64_t>, Bytes> history_;  // by daemon and position
  bool is_signed_ = false;
  std::map<uint64_t, daemon::Work> forwarded_;  // by the receiver's position
  uint64_t ticks_ = 0;
  uint64_t stopped_life_ = 0;             // of a daemon whose name is spawned again
  std::map<uint64_t, Program> programs_;  // by machine
  std::vector<Sent> sent_;
  std::set<std::string> spawned_;
  bool stopped_ = false;
  std::optional<Result<>> audited_;
};

}  // namespace aspen::lab
