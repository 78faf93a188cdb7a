// The limits of daemons that $ASPEN_LIMITS can change. Include it only from .cc files.
#pragma once

#include "core/base/limit_settings.h"
#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

inline uint64_t instances_max() {
  return limit_setting(LimitSetting::host_daemons, kInstancesMax);
}

// Earlier releases cannot read the record of a state above kStateBytesMax.
inline uint64_t state_bytes_max(bool cluster_allows_more = true) {
  const uint64_t set = limit_setting(LimitSetting::daemon_state_mib, kStateBytesMax >> 20U) << 20U;
  return cluster_allows_more || set < kStateBytesMax ? set : kStateBytesMax;
}

inline DurationNs host_lease_ttl() {
  return static_cast<DurationNs>(limit_setting(LimitSetting::daemon_lease_seconds, kLeaseTtl / kSecond)) *
         kSecond;
}

// For the constructor, and for `restore` from the last part of the state that it has got.
inline DurationNs restore_time_max() {
  return static_cast<DurationNs>(
             limit_setting(LimitSetting::daemon_restore_seconds, kRestoreTimeMax / kSecond)) *
         kSecond;
}

}  // namespace aspen::daemon
