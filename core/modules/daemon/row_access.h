// What a member checks in the daemons' rows, beyond the permission on their names.
#pragma once

#include "core/crypto/grant.h"
#include "core/kv/transaction.h"

namespace aspen::daemon {

struct Record;

Result<> authorize_subscriptions(const crypto::Membership& who, const std::vector<std::string>& patterns);
// The same for its subscriptions and for the daemons that it is linked to or monitors.
Result<> authorize_record(const crypto::Membership& who, const Record& record);

// A host opens the subscriptions in a daemon's record with its own ticket, so whoever writes a record needs
// `subscribe` for all of them. Errors: PERMISSION_DENIED.
Result<> authorize_rows(const crypto::Membership& who, const kv::Transaction& transaction);

}  // namespace aspen::daemon
