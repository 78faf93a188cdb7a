// Renews leases for who asked this node to keep them, until they are dropped or gone (renewal_plan.h).
//
// Who keeps a lease waits for its end: a task each, several of one lease share its renewals. It ends when the
// leader says that the lease is gone. With older defaults it also ends when the lease could not be renewed in
// its time, although time without a leader does not count against a lease.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/defaults.h"
#include "core/kv_service/renewal_plan.h"
#include "core/kv_service/router.h"

namespace aspen::node {

class LeaseRenewer {
 public:
  static constexpr size_t kKeepsMax = 10'000;  // at a time

  // The router outlives it.
  LeaseRenewer(rt::Executor& executor, Router& router, Defaults defaults)
      : executor_(executor),
        router_(router),
        defaults_(defaults),
        timer_(executor, [this] { wake_.set(); }),
        end_timer_(executor, [this] { end_overdue(); }) {}

  // Somebody's wish to keep a lease, from when it is said: drop() ends it although its task has not begun.
  class Keep;
  // Errors: OVERLOADED.
  Result<std::unique_ptr<Keep>> begin(kv::LeaseId id);
  // Ends well when the lease was dropped. Errors: NOT_FOUND when it is gone, DEADLINE_EXCEEDED when it may
  // be; those of Router::call that asking again does not mend.
  rt::Task<Result<>> keep(rt::Cx& cx, Result<std::unique_ptr<Keep>> keep);
  void drop(kv::LeaseId id) { end(id, {}); }
  // Until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  void end(kv::LeaseId id, const Result<>& how);
  void end_overdue();
  // When the first lease is to be given up.
  TimeNs next_end() const;

  rt::Executor& executor_;
  Router& router_;
  const Defaults defaults_;
  RenewalPlan plan_;
  std::multimap<kv::LeaseId, Keep*> keeping_;
  rt::Event wake_;  // something may be due
  rt::Timer timer_;
  rt::Timer end_timer_;
};

class LeaseRenewer::Keep {
 public:
  Keep(LeaseRenewer& renewer, kv::LeaseId id)
      : renewer_(renewer), place_(renewer.keeping_.emplace(id, this)) {}
  ~Keep();
  Keep(const Keep&) = delete;

 private:
  friend class LeaseRenewer;
  LeaseRenewer& renewer_;
  std::optional<std::multimap<kv::LeaseId, Keep*>::iterator> place_;  // none: it has ended
  rt::Oneshot<Result<>> ended_;
};

}  // namespace aspen::node
