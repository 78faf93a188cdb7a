// What `admin` without a prefix may do to everybody's objects, keys and leases: list and remove them. It sees
// names and counts this way, and no values. These are asked when authorization.h has refused.
#pragma once

#include "core/kv_service/authorization.h"

namespace aspen::node {

// For a range of users' keys without their values, or of an area with an AreaRule::outline.
bool admin_may_list(const module::Schema& schema, const Caller& caller, const Request& request);
// The encoded reply to such a range of an area, as the caller may see it.
Result<Bytes> outline_reply(const module::Schema& schema, BytesView reply);

// For the revocation of a user's lease, or a write of one operation that only removes something.
bool admin_may_remove(const module::Schema& schema, const Caller& caller, const kv::Command& command);

}  // namespace aspen::node
