#include "core/modules/revocation/expiry.h"

#include <fmt/format.h>

namespace aspen::revocation {
namespace {

constexpr DurationNs kOneMinute = 60 * kSecond;
constexpr DurationNs kOneHour = 60 * kOneMinute;
constexpr DurationNs kOneDay = 24 * kOneHour;

}  // namespace

std::string roughly(DurationNs time) {
  if (time >= 2 * kOneDay) return fmt::format("{} days", time / kOneDay);
  if (time >= 2 * kOneHour) return fmt::format("{} hours", time / kOneHour);
  if (time >= 2 * kOneMinute) return fmt::format("{} minutes", time / kOneMinute);
  return fmt::format("{} s", time / kSecond);
}

std::string expiry_text(WallNs not_after, WallNs now) {
  return now < not_after ? "expires in " + roughly(not_after - now)
                         : "expired " + roughly(now - not_after) + " ago";
}

int64_t expiry_stage(WallNs not_after, WallNs now) {
  if (not_after == 0) return 0;
  int64_t stage = now < not_after ? 0 : 1 + (now - not_after) / kOneHour;
  for (const DurationNs ahead : {7 * kOneDay, kOneDay, kOneHour, 10 * kOneMinute, kOneMinute}) {
    if (not_after - now <= ahead) ++stage;
  }
  return stage;
}

std::string expiry_notice(WallNs not_after, WallNs now) {
  if (expiry_stage(not_after, now) == 0) return "";
  const std::string when =
      expiry_text(not_after, now) + (now < not_after ? "" : ", so other nodes refuse it");
  return "the member's ticket " + when + "; " + kLongerTicketRemedy;
}

}  // namespace aspen::revocation
