// Scopes: the jobs and daemons that a scope starts end with it, or with its owner. capi/api/scope.toml
// documents the operations.
//
// A scope is not stored. Each of its jobs, daemons and groups depends on a lease of this node from before it
// exists (core/modules/jobs/owned.h, core/modules/fleet/scoped.h), with the permission that starting it needs
// anyway. core/module/scope_work.h has the order in which nested scopes end without their owner.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/tasks.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/scope/job_keeper.h"

namespace aspen::coord {
class Client;
}

namespace aspen::scope {

// Exceeding these is LIMIT_EXCEEDED.
inline constexpr size_t kScopesMax = 1024;   // of a node
inline constexpr size_t kItemsMax = 10'000;  // a scope's daemons, groups and unfinished jobs

struct ScopeOptions {
  DurationNs lease = 0;  // 0: 10 s; an inner scope has that of the outermost
  std::string name = {};
  DurationNs deadline = 0;  // from now; 0: none
};

class Scopes final : public module::Module {
 public:
  Scopes(const module::Context& context, coord::Client& client, jobs::Jobs& jobs, daemon::Daemons& daemons,
         daemon::Fleet& fleet, module::Host& node)
      : context_(context),
        client_(client),
        jobs_(jobs),
        daemons_(daemons),
        fleet_(fleet),
        keeper_(node, jobs, daemons.services(), fleet) {}

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override { return {{"open", scopes_.size()}}; }

  rt::Task<Result<uint64_t>> open(rt::Cx& cx, ScopeOptions options);
  rt::Task<Result<uint64_t>> open_inner(rt::Cx& cx, uint64_t id, ScopeOptions options);
  rt::Task<Result<jobs::Submitted>> submit(rt::Cx& cx, uint64_t id, std::string kind, Bytes payload,
                                           bool json, jobs::SubmitOptions options);
  rt::Task<Result<>> spawn_with(rt::Cx& cx, uint64_t id, std::string kind, std::string name,
                                daemon::SpawnOptions options);
  // The same with the options as the C API lists them.
  rt::Task<Result<>> spawn_flat(rt::Cx& cx, uint64_t id, std::string kind, std::string name,
                                std::optional<NodeId> on, bool is_volatile, uint32_t mailbox,
                                bool reject_when_full, bool restart_on_error, uint32_t attempts_max,
                                DurationNs checkpoint_interval, std::vector<Bytes> snapshot,
                                std::string parent, std::vector<std::string> tags, std::string spread,
                                std::string where, bool wait);
  // As those of daemon::Fleet.
  rt::Task<Result<daemon::GroupInfo>> supervise(rt::Cx& cx, uint64_t id, std::string name,
                                                std::vector<std::string> children,
                                                std::vector<std::string> kinds,
                                                daemon::SupervisorOptions options);
  rt::Task<Result<daemon::GroupInfo>> replica_group(rt::Cx& cx, uint64_t id, std::string kind,
                                                    std::string name, uint32_t size,
                                                    daemon::GroupOptions options);
  rt::Task<Result<daemon::GroupInfo>> standby_group(rt::Cx& cx, uint64_t id, std::string kind,
                                                    std::string name, uint32_t size,
                                                    daemon::GroupOptions options);
  rt::Task<Result<daemon::GroupInfo>> fork_group(rt::Cx& cx, uint64_t id, std::string parent,
                                                 std::string name, uint32_t size,
                                                 daemon::GroupOptions options);
  // Ends everything, the innermost work first, and waits for that. May be repeated.
  rt::Task<Result<>> finish(rt::Cx& cx, uint64_t id);
  // Ends everything in the background.
  void close(uint64_t id);

 private:
  struct Scope;
  class Use;

  // For one more job or daemon.
  Result<std::shared_ptr<Scope>> find_open(uint64_t id) const;
  static rt::Task<Result<>> confirm(rt::Cx& cx, std::shared_ptr<Scope> scope);
  rt::Task<Result<>> forget_ended(rt::Cx& cx, Scope& scope) const;
  Result<uint64_t> add(rt::Cx& cx, const ScopeOptions& options, const std::shared_ptr<Scope>& outer);
  // Until the deadline, if the cluster can enforce that. Otherwise 0.
  rt::Task<Result<DurationNs>> time_left(rt::Cx& cx, const Scope& scope) const;
  rt::Task<Result<jobs::board::Request>> ownership_of(rt::Cx& cx, const Scope& scope) const;
  rt::Task<Result<kv::LeaseId>> lease_of(rt::Cx& cx, std::shared_ptr<Scope> scope);
  rt::Task<Result<daemon::GroupInfo>> create(rt::Cx& cx, uint64_t id, daemon::Group group,
                                             std::string parent = {}, uint64_t parent_life = 0);
  // In ending.cc.
  void watch(const std::shared_ptr<Scope>& scope);
  rt::Task<Result<>> end(rt::Cx& cx, std::shared_ptr<Scope> scope);
  rt::Task<Result<>> end_jobs(rt::Cx& cx, Scope& scope);
  rt::Task<Result<>> end_daemons(rt::Cx& cx, Scope& scope);
  static rt::Task<Result<>> abandon(rt::Cx& cx, std::shared_ptr<Scope> scope);
  static rt::Task<Result<>> let_go(rt::Cx& cx, Scope& scope);

  const module::Context context_;
  coord::Client& client_;
  jobs::Jobs& jobs_;
  daemon::Daemons& daemons_;
  daemon::Fleet& fleet_;
  JobKeeper keeper_;
  TimeNs old_until_ = 0;  // the cluster has lately refused board::OwnInScope
  std::map<uint64_t, std::shared_ptr<Scope>> scopes_;
  uint64_t last_id_ = 0;
  module::TaskSet tasks_{context_.background, "the node is closing"};
};

}  // namespace aspen::scope
