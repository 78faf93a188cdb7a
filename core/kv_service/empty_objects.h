// Finds the empty queues and job kinds that a leader should delete, and the idle kinds that keep too many
// results.
//
// Empty ones stay in lists until they are in the way: when there are very many, or when they take a real part
// of a capacity or quota that is half used. Then the older half goes. The next use of a name creates it
// again.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/replica.h"

namespace aspen::node {

class EmptyObjects {
 public:
  static constexpr uint64_t kKeptMax = 10'000;

  explicit EmptyObjects(Replica& replica) : replica_(replica) {}
  // Looks at the next page of objects. Each operation shrinks one, or deletes one that is still empty.
  Result<std::vector<kv::Op>> next();

 private:
  // The empty objects of one pass over all.
  struct Pass {
    uint64_t revision = 0;         // at its beginning
    uint64_t oldest = UINT64_MAX;  // the earliest revision at which one changed
    uint64_t count = 0;
    uint64_t bytes = 0;
    std::map<Bytes, uint64_t> bytes_by_quota = {};
  };
  // Also counts it.
  bool should_go(const kv::KeyRecord& header, uint64_t bytes);

  Replica& replica_;
  Bytes cursor_;  // empty between passes
  Pass last_, current_;
  bool is_crowded_ = false;
};

}  // namespace aspen::node
