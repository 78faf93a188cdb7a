// The bounds of counting quotas (quotas.h).
#pragma once

#include <cstddef>
#include <cstdint>

namespace aspen::limits {

// What one step looks at.
inline constexpr size_t kQuotaStepRows = 4096;
inline constexpr size_t kQuotaStepBytes = 1u << 20;  // of keys and values, at least one

// With a quarter of the quota, what Refusal::beyond_reserve may add to it. Part of the cluster version.
inline constexpr uint64_t kQuotaReserveBytes = 4u << 20;

}  // namespace aspen::limits
