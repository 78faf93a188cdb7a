// Chooses hosts: for a spawn or a migration on the caller's node, and after a failure on every host.
//
// A recovery has no coordinator. Each host works out the best one and takes the daemon if that is itself, or
// if nobody has after kClaimTime. The store decides between hosts that disagree.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/placement/placement.h"
#include "core/modules/daemon/services.h"

namespace aspen::daemon {

rt::Task<Result<Rules>> read_rules(rt::Cx& cx, module::SystemStore& store);
// Sends a Rank or a Probe.
rt::Task<Result<Report>> consult(rt::Cx& cx, Services& services, NodeId node, std::string name,
                                 Command question, DurationNs timeout = kConsultTime);

class Placer {
 public:
  explicit Placer(Services& services) : services_(services) {}

  // `wanted` if it fits, or else the best host other than the record's. `forced` ignores a freeze.
  // The hosts in `tried` are passed over.
  rt::Task<Result<NodeId>> choose(rt::Cx& cx, std::string name, Record record, std::optional<NodeId> wanted,
                                  bool forced = false, std::set<NodeId> tried = {});
  // The error says why no host can restart the daemon. Nodes that lack its kind are not considered.
  rt::Task<Result<>> explain(rt::Cx& cx, std::string name, Record record);
  // For a daemon without an owner. Empty unless it waits because the hosts do not understand it.
  rt::Task<Result<std::string>> version_conflict(rt::Cx& cx, std::string name, Record record);
  // A host of the running daemon's version that is strictly better than its own, if there is one.
  rt::Task<Result<std::optional<NodeId>>> better_host(rt::Cx& cx, std::string name, Record record);
  Answer rank(const std::string& name, const Rank& request);
  Peers providers(const Record& record) const;
  // If this host has another version than the one that wrote the daemon's log: a host of that version.
  std::optional<NodeId> writer_of(const std::string& name, const Record& record) const;

  // How long this host should wait before it takes a daemon that has no owner. kNever: until the rules
  // change.
  DurationNs claim_delay(const std::string& name, const Stored& stored);
  // The same for a host whose warm copy has reached `position`.
  rt::Task<DurationNs> promotion_delay(rt::Cx& cx, std::string name, Stored stored, uint64_t position);
  // The daemons for which this host is waiting.
  std::vector<std::string> unclaimed() const;

  // A host's view of the store. True if it was waiting to take that daemon and has to look again.
  bool on_record(const std::string& name, const Stored& stored);
  void on_rule(const Bytes& rest, const kv::Record* row) { rules_.apply(rest, row); }
  void set_ready() { ready_ = true; }
  bool ready() const { return ready_; }
  const Rules& rules() const { return rules_; }
  const Loads& loads() const { return loads_; }

 private:
  struct Unclaimed {
    uint64_t revision = 0;
    TimeNs since = 0;
  };

  Result<Rank> shortlist(const std::string& name, const Record& record, const std::optional<NodeId>& wanted,
                         const Rules& rules) const;
  DurationNs waited(const std::string& name, const Stored& stored);

  Services& services_;
  bool ready_ = false;
  Rules rules_;
  Loads loads_;
  std::map<std::string, Unclaimed> unclaimed_;
};

}  // namespace aspen::daemon
