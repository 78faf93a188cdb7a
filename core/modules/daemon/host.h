// The daemons that run on this node, and the decision to start or end one.
//
// There is no coordinator. Each host watches the Owner rows, and when one changes it compares the store with
// its own instances: it ends an instance that was fenced, releases a daemon that it owns but does not run,
// and tries to acquire a daemon without an owner. Placer says who goes first. Idle daemons cause no reads.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

class Host {
 public:
  explicit Host(Services& services) : services_(services) {}

  // Returns the registration. Requires: !retiring(kind). Errors: ALREADY_EXISTS, LIMIT_EXCEEDED.
  Result<uint64_t> add_kind(const std::string& kind, KindOptions options);
  void remove_kind(uint64_t registration);
  // Takes no further daemons of the kind. False if the registration is removed or retiring already.
  bool begin_retiring(uint64_t registration);
  bool retiring(const std::string& kind) const { return retiring_.contains(kind); }
  // The kinds, by name, of the daemons that have crashed here and are about to restart. A closing host may be
  // the last one that can replay their logs, so it restarts and saves them.
  const std::map<std::string, std::string>& crashed() const { return crashed_; }
  // Has placement prefer other hosts of the kind for a while.
  void avoid(const std::string& kind);
  std::vector<uint64_t> registrations() const;
  // Null once the registration is removed.
  std::shared_ptr<WorkQueue> queue(uint64_t registration) const;

  // Null unless the daemon has an instance here.
  std::shared_ptr<Instance> find(const std::string& name) const;
  const std::map<std::string, std::shared_ptr<Instance>>& instances() const { return instances_; }
  // Compares the daemon's rows with its instance.
  void schedule(const std::string& name, DurationNs delay = 0);
  // The daemon's authorities have changed.
  void on_authority(const std::string& name, const std::string& pattern, const Authority& authority);
  // Whether `who` may spawn a daemon of the kind, which may come with a grant. Errors: PERMISSION_DENIED.
  Result<> check_grant(const std::string& kind, const crypto::Membership& who) const;
  // Requires: find(name) is null. Errors: NOT_FOUND (the kind), PERMISSION_DENIED, LIMIT_EXCEEDED.
  Result<std::shared_ptr<Instance>> start(Instance::Start how, const std::string& name, Stored from);

  // A watch whose member died is silent until its connection times out, which is too late for a failover. So
  // when a member is suspected, the host scans the rows for that long.
  void on_suspected(const NodeId& node);

  rt::Task<Result<>> close(rt::Cx& cx);
  module::Counters status() const;
  void list_handlers(module::Activities& into) const;

 private:
  struct Failure {
    std::optional<Error> error;
    DurationNs delay = 0;
    rt::Backoff backoff{kRestartDelayMin, kRestartDelayMax};
    TimeNs retry_at = 0;
  };

  struct Offered {
    mesh::Offer offer;
    std::optional<mesh::Offer> guard = {};
    rt::Backoff avoid_time{kAvoidTimeMin, kAvoidTimeMax};
    bool avoided = false;
  };

  bool guards_versions() const;
  void withdraw(const std::string& kind);
  void set_avoided(const WorkQueue& work, bool avoided);
  std::shared_ptr<WorkQueue> queue_of(const std::string& kind) const;
  void ended(const Instance& instance, const Error& why);

  // Runs `attempt` in the background until it succeeds.
  void persist(const char* name, module::Ordered<> attempt);
  rt::Task<Result<>> watch_owners(rt::Cx& cx, Bytes names);
  rt::Task<Result<>> scan(rt::Cx& cx);
  void observe(const std::string& name, const std::optional<Owner>& owner);
  rt::Task<Result<>> run_scheduled(rt::Cx& cx);
  rt::Task<Result<>> reconcile(rt::Cx& cx, std::string name);
  void verify(Instance& instance, Instance::Stage before, const Stored& stored);
  rt::Task<Result<>> verify_follower(rt::Cx& cx, std::shared_ptr<Instance> follower, Stored stored);
  rt::Task<Result<>> adopt(rt::Cx& cx, std::string name, Stored stored);
  rt::Task<Result<>> adopt_outbox(rt::Cx& cx, std::string name, Stored stored);
  bool is_standby(const Stored& stored) const;

  Services& services_;
  std::deque<module::Lease> leases_;  // of its daemons' Owner rows
  std::map<uint64_t, std::shared_ptr<WorkQueue>> queues_;
  std::map<std::string, Offered> offers_;     // by kind
  std::map<std::string, uint64_t> retiring_;  // registrations by kind
  std::map<std::string, std::shared_ptr<Instance>> instances_;
  ShareCounts shares_;  // of the instances
  std::multiset<std::string> reconciling_;
  std::map<std::string, Failure> failures_;  // of daemons that wait for a restart
  std::map<std::string, std::string> crashed_;
  uint64_t last_registration_ = 0;
  uint64_t last_instance_ = 0;
  TimeNs scan_until_ = 0;        // 0: not scanning
  uint64_t first_revision_ = 0;  // of the store when this host first read it

  std::map<std::string, TimeNs> scheduled_;  // when to reconcile
  std::set<std::pair<TimeNs, std::string>> scheduled_by_time_;
  rt::Notify schedule_changed_;
};

}  // namespace aspen::daemon
