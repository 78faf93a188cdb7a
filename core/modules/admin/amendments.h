// What the leader adds to a caller's write, by the modules' descriptors: the audit entry of a setting, and
// the author of work that starts by itself. The caller has no say in either.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/authorization.h"
#include "core/kv_service/replica.h"
#include "core/modules/admin/audit_log.h"

namespace aspen::admin {

// Returns whether it changed the command. Errors: PERMISSION_DENIED for a change of settings that no entry
// describes; those of ClusterVersion::require, except UNSUPPORTED.
Result<bool> amend_write(AuditLog& log, node::Replica& replica, const node::Caller& caller,
                         kv::Command& command);

// For an entry's target. Names and prefixes are bytes of any length.
std::string audit_target(BytesView name);

}  // namespace aspen::admin
