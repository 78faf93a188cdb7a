// Limits and timeouts of event logs. docs/event-logs.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::eventlog {

inline constexpr size_t kRecordBytesMax = 4u << 20;  // of one record, and of one append
inline constexpr size_t kBatchRecordsMax = 16'384;   // in one append or one read
inline constexpr size_t kReadBytes = 1u << 20;       // a read ends with the record that reaches this
inline constexpr size_t kLogsMax = 256;              // in one network
inline constexpr uint32_t kReplicasDefault = 3;
inline constexpr uint32_t kReplicasMax = 7;
inline constexpr size_t kProducersMax = 4096;  // per log; the least recently used one is forgotten
inline constexpr size_t kCursorsMax = 4096;    // per log
inline constexpr size_t kReadersMax = 4096;    // that one node has open

// Unacknowledged appends of one node to one log. Further appends fail with OVERLOADED.
inline constexpr size_t kPendingBytesMax = 64u << 20;

inline constexpr DurationNs kSyncInterval = kSecond;  // the default of Durability::interval
inline constexpr DurationNs kSyncIntervalMax = 3600 * kSecond;

// A retention limit of this or more means no limit. It fits a JavaScript number.
inline constexpr uint64_t kUnlimited = (uint64_t{1} << 53) - 1;
inline constexpr DurationNs kUnlimitedAge = DurationNs{100} * 365 * 86'400 * kSecond;

}  // namespace aspen::eventlog
