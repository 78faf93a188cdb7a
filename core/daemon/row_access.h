// What a member checks in the daemons' rows, beyond the permission on their names.
#pragma once

#include "core/crypto/grant.h"
#include "core/kv/transaction.h"

namespace aspen::daemon {

Result<> authorize_subscriptions(const crypto::Membership& who, const std::vector<std::string>& patterns);

// A host opens the subscriptions in a daemon's record with its own ticket, so whoever writes a record needs
// `subscribe` for all of them. Errors: PERMISSION_DENIED.
Result<> authorize_rows(const crypto::Membership& who, const kv::Transaction& transaction);

}  // namespace aspen::daemon
