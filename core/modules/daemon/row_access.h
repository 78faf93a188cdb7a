// What a member checks in the daemons' rows, beyond the permission on their names.
#pragma once

#include "core/crypto/grant.h"

namespace aspen::daemon {

struct Record;

// On a full disk, a daemon's checkpoint, notes or outcomes of up to this size may be new.
inline constexpr size_t kSmallRowBytesMax = 64U << 10U;

Result<> authorize_subscriptions(const crypto::Membership& who, const std::vector<std::string>& patterns);
// The same for its subscriptions and for the daemons that it is linked to or monitors.
Result<> authorize_record(const crypto::Membership& who, const Record& record);

// A host opens the subscriptions in a daemon's record with its own ticket, so whoever writes a record needs
// `subscribe` for all of them. Errors: PERMISSION_DENIED.
Result<> authorize_record_row(const crypto::Membership& who, BytesView value);

}  // namespace aspen::daemon
