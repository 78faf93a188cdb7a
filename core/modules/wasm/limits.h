// The limits of WebAssembly guests. docs/guides/webassembly.md lists those that a user can meet.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::wasm {

inline constexpr size_t kModuleBytesMax = 16U << 20;
// The cost of compiling grows faster than a function's size.
inline constexpr size_t kFunctionBytesMax = 512U << 10;
inline constexpr size_t kFunctionsMax = 100'000;
inline constexpr size_t kGlobalsMax = 4096;
inline constexpr int64_t kTablesMax = 4;
inline constexpr int64_t kTableElementsMax = 100'000;
inline constexpr size_t kPageBytes = 64U << 10;
inline constexpr size_t kGuestStackBytes = 512U << 10;

// What a run gets by default, what a host allows by default, and what it can allow.
inline constexpr uint64_t kMemoryBytesDefault = 64U << 20;
inline constexpr uint64_t kHostMemoryBytesDefault = 256U << 20;
inline constexpr uint64_t kMemoryBytesMax = 512U << 20;  // so that it fits in a daemon's state
inline constexpr uint64_t kFuelDefault = 10'000'000'000;
inline constexpr uint64_t kHostFuelDefault = 1'000'000'000'000;
inline constexpr uint64_t kFuelMax = 1'000'000'000'000'000'000;
inline constexpr DurationNs kTimeLimitDefault = 600 * kSecond;
inline constexpr DurationNs kHostTimeLimitDefault = 3600 * kSecond;
inline constexpr DurationNs kTimeLimitMax = kSecond * 86'400 * 365;
inline constexpr uint32_t kHostChildrenDefault = 64;
inline constexpr uint32_t kChildrenMax = 1000;

// Of one host.
inline constexpr uint32_t kConcurrencyDefault = 32;  // of each job kind and service
inline constexpr uint32_t kConcurrencyMax = 1000;
inline constexpr uint32_t kInstancesDefault = 1024;
inline constexpr uint32_t kInstancesMax = 10'000;
inline constexpr size_t kCachedModulesMax = 64;  // compiled; the least recently used one is dropped
inline constexpr size_t kCachedModuleBytesMax = 128U << 20;  // of their binaries

inline constexpr DurationNs kCompileTimeDefault = 300 * kSecond;
inline constexpr size_t kOverdueCompilationsMax = 4;  // each has a thread

// Of the cache on disk.
inline constexpr size_t kCodeCacheBytesMax = 1U << 30;
inline constexpr size_t kCodeCacheFreeBytesMin = size_t{2} << 30;  // with less free space, nothing is added
inline constexpr size_t kCodeCacheModuleBytesMin = 16U << 10;      // a smaller module compiles at once

// Of one node.
inline constexpr size_t kHostsMax = 16;
inline constexpr size_t kGuestThreadsMax = 64;
inline constexpr size_t kSpareMappingsMax = 32;  // of the process

// A guest gives up its thread after this much fuel. Changing these changes where a daemon runs out of fuel.
inline constexpr uint64_t kSliceFuel = 1'000'000;
inline constexpr uint64_t kHostCallFuel = 1000;  // and one for each byte that it copies

inline constexpr size_t kDataBytesMax = 4U << 20;  // of a result, a message or an argument of a host call
inline constexpr size_t kHandlesMax = 64;          // of one instance
inline constexpr size_t kLocksMax = 64;            // of one run, also in messages
inline constexpr size_t kMailboxMessagesMax = 1024;
inline constexpr size_t kReceiveTagsMax = 64;
inline constexpr size_t kLogLinesMax = 1000;   // of one run or event; the rest is dropped
inline constexpr size_t kTextBytesMax = 1024;  // of a log line or a failure

inline constexpr int64_t kEntriesMax = 10'000;  // of a range or a read of an event log

// Of WASI.
inline constexpr size_t kWordsMax = 256;  // arguments, and variables
inline constexpr size_t kWordBytesMax = 4096;
inline constexpr size_t kDirectoriesMax = 16;
inline constexpr size_t kOpenFilesMax = 64;              // of one instance, with its streams and directories
inline constexpr uint64_t kTransferBytesMax = 1U << 20;  // a longer read or write is short
inline constexpr uint64_t kWasiListMax = 1024;           // buffers or subscriptions of one call

inline constexpr size_t kDeploymentsMax = 256;
inline constexpr size_t kMethodsMax = 64;
inline constexpr size_t kPoolNameBytesMax = 200;
inline constexpr DurationNs kRolloutTimeMax = 5 * kSecond;  // that a deployment waits for the hosts
inline constexpr DurationNs kRevocationCheckPeriod = 500 * kMillisecond;  // of a host
inline constexpr DurationNs kTidyTimeMax = 10 * kSecond;  // to cancel a job, return an item or remove a pin
inline constexpr DurationNs kRunRetention = 3600 * kSecond;
inline constexpr DurationNs kRunPinTime = 86'400 * kSecond;

}  // namespace aspen::wasm
