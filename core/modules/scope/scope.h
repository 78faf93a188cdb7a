// What a node knows of one of its scopes. Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/module/lease.h"
#include "core/modules/fleet/scoped.h"
#include "core/modules/jobs/owned.h"
#include "core/modules/scope/scopes.h"
#include "core/rt/idle_time.h"

namespace aspen::scope {

struct Scopes::Scope {
  Scope(module::SystemStore& store, DurationNs lease_ttl)
      : ttl(lease_ttl), lease(store, {lease_ttl, rt::renewal_period(lease_ttl / 4)}) {}

  std::string tag() const { return std::string(daemon::kScopeTag) + own.path; }
  bool has_lost_lease() const {
    return (!jobs.empty() && jobs.back().lost()) || (lease_id != 0 && lease.id() != lease_id);
  }
  rt::Task<Result<>> wait_idle(rt::Cx& cx) {
    while (users > 0) ASPEN_CO_CHECK(co_await idle.wait(cx));
    co_return Result<>();
  }
  void shut() {
    closed = true;
    for (const auto& one : inner) one->shut();
  }

  const DurationNs ttl;
  jobs::board::OwnInScope own;
  size_t depth = 1;
  TimeNs deadline = kNever;
  std::string overdue;  // for people: whose deadline that is
  std::weak_ptr<Scope> outer;
  std::vector<std::shared_ptr<Scope>> inner;  // the oldest first
  bool has_had_inner = false;
  module::Lease lease;  // of its daemons and groups, from the first one on
  std::optional<rt::Join<>> renewer;
  std::optional<rt::Join<>> watcher;  // it holds the scope until let_go() cancels it
  kv::LeaseId lease_id = 0;
  std::deque<jobs::OwnedJob> jobs;
  std::set<daemon::Scoped> daemons;
  size_t users = 0;  // operations in progress
  bool closed = false;
  bool is_fenced = false;  // a scope around it has lost its lease
  bool has_let_go = false;
  rt::Notify idle;
};

class Scopes::Use {
 public:
  explicit Use(Scope& scope) : scope_(scope) { ++scope_.users; }
  ~Use() {
    if (--scope_.users == 0) scope_.idle.notify_all();
  }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  Scope& scope_;
};

}  // namespace aspen::scope
