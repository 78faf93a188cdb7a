// The bounds of counting quotas (quotas.h).
#pragma once

#include "core/base/limits.h"

namespace aspen::limits {

// What one step looks at.
inline constexpr size_t kQuotaStepRows = 4096;
inline constexpr size_t kQuotaStepBytes = 1u << 20;  // of keys and values, at least one

}  // namespace aspen::limits
