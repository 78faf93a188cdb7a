// The leader's part of a forced action: checks the request against the policy, and commits the action, its
// receipt and its audit entry as one transaction.
//
// Every such transaction compares and rewrites the policy's row, so none is judged against stale receipts.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/admin/audit_log.h"

namespace aspen::daemon {
class Operator;
}

namespace aspen::admin {

class Enforcer {
 public:
  Enforcer(const NetworkId& network, Host& host, AuditLog& log, daemon::Operator& orders)
      : network_(network), host_(host), log_(log), orders_(orders) {}

  struct StoredPolicy {
    Policy policy;
    uint64_t revision = 0;
  };
  // As far as it is applied here.
  Result<StoredPolicy> policy() const;
  // From now on it replaces the stored one.
  void inherit(Policy policy) { inherited_ = std::move(policy); }
  rt::Task<Result<Outcome>> force(rt::Cx& cx, module::Caller caller, Force force);

 private:
  // Empty if another write came first.
  rt::Task<Result<std::optional<Receipt>>> attempt(rt::Cx& cx, const module::Caller& caller,
                                                   const Force& force);

  NetworkId network_;
  Host& host_;
  AuditLog& log_;
  daemon::Operator& orders_;
  std::optional<Policy> inherited_;
};

}  // namespace aspen::admin
