// What a row of the system keyspace counts against the quotas that cover all kinds of data (quotas.h).
#pragma once

#include <array>
#include <vector>

#include "core/base/bytes.h"

namespace aspen::kv {

// Stored and sent: append only.
enum class UseKind : uint8_t { queues, collections, jobs, daemons, logs, blobs, coordination };
inline constexpr std::array kUseKindNames{"queues", "collections", "jobs",        "daemons",
                                          "logs",   "blobs",       "coordination"};
inline constexpr uint64_t kRowOverheadBytes = 64;

// When growth is refused. Emptying a queue or stopping a daemon begins with a little growth, for which a
// quota has a reserve.
enum class Refusal : uint8_t { never, beyond_reserve, at_limit };

struct Use {
  uint64_t bytes = 0;
  uint64_t objects = 0;
  bool operator==(const Use&) const = default;
};

// The part of a quota that covers more than keys.
struct OtherUse {
  std::array<Use, kUseKindNames.size()> kinds = {};
  Bytes cursor = {};      // the first system key that is not counted yet; empty: all are
  uint64_t at_start = 0;  // the bytes of all kinds when the limit began to apply
  bool operator==(const OtherUse&) const = default;
};

struct Charge {
  std::vector<Bytes> names;  // sorted; it counts once for each quota whose prefix one of them has
  UseKind kind;
  uint64_t bytes;
  uint64_t objects;
  Refusal refusal;
};

}  // namespace aspen::kv
