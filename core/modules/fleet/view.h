// A host's copy of the records, groups and placement rules that its ticket covers. It passes each change to
// the parts that act on it, so idle daemons cause no work. A node that registers no kind has none, unless it
// keeps jobs (job_records.h).
//
// Thread safety: none; the engine thread.
#pragma once

#include <list>

#include "core/modules/daemon/placement/balancer.h"
#include "core/modules/daemon/placement/drainer.h"
#include "core/modules/fleet/controller.h"
#include "core/modules/fleet/relations.h"
#include "core/modules/fleet/scoped.h"

namespace aspen::daemon {

class View {
 public:
  View(Services& services, Host& host) : services_(services), host_(host) {}

  void on_peer(const mesh::Change& change);
  // Starts it on a member, and has it serve the records of jobs too.
  void keep_jobs();
  // Lets other hosts take over its groups at once.
  rt::Task<Result<>> close(rt::Cx& cx);
  module::Counters status() const;

 private:
  void start();
  rt::Task<Result<>> load(rt::Cx& cx);
  void poll_for_a_while();
  void on_record(const std::string& name, const kv::Record* row);
  void on_group(const Bytes& key, const kv::Record* row);
  void on_hosts_changed();

  Services& services_;
  Host& host_;
  module::Lease lease_{*services_.node.store, {kLeaseTtl}};
  bool keeps_lease_ = false;
  ExitRelay relay_{services_, &host_};
  ExitRelay job_relay_{services_, nullptr};
  std::optional<module::Mirror> jobs_;
  Balancer balancer_{services_, host_};
  ScopeReaper reaper_{services_};
  std::list<module::Mirror> mirrors_;
  std::map<std::string, Controller> controllers_;
  uint64_t restarts_ = 0;
  TimeNs poll_until_ = 0;  // 0: not polling
  TaskSet tasks_{services_.node.background};
};

}  // namespace aspen::daemon
