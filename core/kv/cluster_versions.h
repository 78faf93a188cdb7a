// The one table of cluster versions: what each one allows. core/kv_service/cluster_version.h raises them.
// A kind of object sorts its own requests into these versions (core/module/steps/step_kind.h).
#pragma once

#include <cstdint>

namespace aspen::kv {

inline constexpr uint32_t kClusterVersionFirst = 1;

// Release 0.1.
inline constexpr uint32_t kClusterVersionSystemKeyspace = 2;
inline constexpr uint32_t kClusterVersionShares = 2;
inline constexpr uint32_t kClusterVersionSteps = 3;

// Release 0.2.
inline constexpr uint32_t kClusterVersionTeams = 4;  // quotas of all kinds of data; authors of stored work
inline constexpr uint32_t kClusterVersionStores = 4;
inline constexpr uint32_t kClusterVersionDataMembers = 4;  // also the version of the subprotocol kStore
inline constexpr uint32_t kClusterVersionManyLogs = 4;
inline constexpr uint32_t kClusterVersionPinSteps = 4;

// Release 0.3.
inline constexpr uint32_t kClusterVersionOrderedRuns = 5;    // workflows with an ordered log
inline constexpr uint32_t kClusterVersionAgeing = 5;         // lease checkpoints; retention by the capacity
inline constexpr uint32_t kClusterVersionRestores = 5;       // into running members; blobs moved outside
inline constexpr uint32_t kClusterVersionBranches = 5;       // large branches, which hold back compaction
inline constexpr uint32_t kClusterVersionSignedDaemons = 5;  // their certificates' rows
inline constexpr uint32_t kClusterVersionStorePins = 5;      // blobs pinned from named stores

// Release 0.4.
inline constexpr uint32_t kClusterVersionValueFiles = 6;  // core/store/value_files.h
inline constexpr uint32_t kClusterVersionPutLeases = 6;   // a put with a TTL is one command
inline constexpr uint32_t kClusterVersionWholeIndexes = 6;
inline constexpr uint32_t kClusterVersionKeptWork = 6;    // failed work is kept; limits follow the capacity
inline constexpr uint32_t kClusterVersionRunEndings = 6;  // active ids, closed signals, terminated jobs
inline constexpr uint32_t kClusterVersionHistories = 6;   // ids leap, and retention waits, after a restore

// Release 0.5.
inline constexpr uint32_t kClusterVersionDescendants = 7;  // rights and owners reach what a job makes

// The newest that this build can apply.
inline constexpr uint32_t kClusterVersionMax = 7;
// Of the oldest release that a held upgrade lets an operator put back.
inline constexpr uint32_t kClusterVersionHeldMax = 4;

}  // namespace aspen::kv
