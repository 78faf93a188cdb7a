// The highest item id of each deleted queue, so that a later queue of that name uses none of its ids.
// Job kinds use it too.
//
// The space is bounded. Names share a fixed number of rows, each with the latest deletions and the highest id
// of all that it has dropped. So a name that was never used starts at 1 until its row has overflowed.
#pragma once

#include "core/module/steps/object.h"

namespace aspen::coord::queue {

inline constexpr uint32_t kDeletedIdsRows = 1024;
inline constexpr size_t kDeletedIdsPerRow = 16;

struct DeletedIds {
  static constexpr uint64_t kKind = 17;
  struct Entry {
    uint32_t name_hash = 0;
    uint64_t last_id = 0;

    static void fields(auto& self, auto& field) {
      field("name_hash", self.name_hash);
      field("last_id", self.last_id);
    }
  };
  uint64_t dropped_id_max = 0;
  std::vector<Entry> entries = {};  // oldest first

  static void fields(auto& self, auto& field) {
    field("dropped_id_max", self.dropped_id_max);
    field("entries", self.entries, {.count = kDeletedIdsPerRow});
  }
};

// At least the highest id of the deleted queues with the object's name.
Result<uint64_t> last_deleted_id(Object& object);
// Does nothing below cluster version 5.
Result<> record_deleted_id(Object& object, uint64_t last_id);

}  // namespace aspen::coord::queue
