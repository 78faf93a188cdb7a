// The period of backups that something else starts, such as cron.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

inline constexpr size_t kStartsMax = 32;  // that a recipe remembers

// The longest interval between two starts that occurs twice, so a night or a weekend without backups counts,
// and a single outage does not. It is 0 if most intervals occur only once, as with backups made by hand.
aspen::Duration usual_interval(const std::vector<int64_t>& starts_ms);

}  // namespace offsite
