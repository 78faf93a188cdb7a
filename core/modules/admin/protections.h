// Prefixes whose keys only the holder of a lock may write (docs/operating/administration.md).
//
// One row has them all. The leader checks each write against it before proposing, so the state machine knows
// nothing of them, and a write that is under way when a protection begins may still be applied.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/replica.h"
#include "core/modules/admin/audit_log.h"

namespace aspen::admin {

// On the leader. Idempotent.
rt::Task<Result<>> set_protection(rt::Cx& cx, Host& host, AuditLog& log, module::Caller caller,
                                  Protect change);

class WriteGuard {
 public:
  explicit WriteGuard(node::Replica& replica) : replica_(replica) {}

  // Of the user keyspace. Errors: PERMISSION_DENIED.
  Result<> check(const kv::Transaction& write);

 private:
  node::Replica& replica_;
  raft::Index read_at_ = 0;
  uint64_t revision_ = 0;  // of the row
  Protections protections_;
};

}  // namespace aspen::admin
