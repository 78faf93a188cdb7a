// The leader's record of who made a daemon, a subscription or a group (core/modules/daemon/authority.h).
//
// Any client can write these rows itself, with any release. So a write that creates one of the three, or
// gives it another kind, also writes its authority, with the writer as the last principal. A group's members
// get the group's. An authority is deleted only with its record.
//
// A job's record, and a group that has jobs, change only for a writer with `job` for their kinds, or `admin`.
#pragma once

#include "core/module/attribution.h"
#include "core/module/belongings.h"

namespace aspen::daemon {

// As module::Attributor::attribute. Errors: PERMISSION_DENIED; UNAVAILABLE while the leader catches up.
Result<bool> attribute_daemons(const module::Authors& authors, const crypto::Membership& writer,
                               const module::Attributor::Rows& rows, kv::Transaction& transaction);

}  // namespace aspen::daemon
