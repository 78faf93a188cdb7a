// Turns the rows that a Feed delivers into changes of items.
//
// Invariant: applying the changes in order to a copy of the collection keeps the copy equal to it.
#pragma once

#include "core/kv/change.h"
#include "core/modules/collections/protocol.h"

namespace aspen::collections {

class ItemDecoder {
 public:
  explicit ItemDecoder(Layout rows) : rows_(std::move(rows)) {}
  Result<std::vector<Item>> decode(kv::ChangeSet changes);

 private:
  std::vector<Item> current_items(kv::ChangeSet& page);
  std::vector<Item> keyed_changes(kv::ChangeSet& changes) const;
  Result<std::vector<Item>> list_changes(kv::ChangeSet& changes) const;

  Layout rows_;
  uint64_t next_index_ = 0;
};

}  // namespace aspen::collections
