// What a member says about a ticket that expires.
#pragma once

#include <string>

#include "core/base/time.h"

namespace aspen::revocation {

inline constexpr const char* kLongerTicketRemedy =
    "write a ticket that lasts longer to the file of its `--join @FILE`, or restart it with one";

// 0 until a week before `not_after`. Rises a day, an hour, ten minutes and a minute before it, at the expiry,
// and every hour after it. The member logs each step.
int64_t expiry_stage(WallNs not_after, WallNs now);
// "3 days", "9 minutes".
std::string roughly(DurationNs time);
// "expires in 3 days", or "expired 9 minutes ago".
std::string expiry_text(WallNs not_after, WallNs now);
// Empty in stage 0.
std::string expiry_notice(WallNs not_after, WallNs now);

}  // namespace aspen::revocation
