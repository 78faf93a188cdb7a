// The state of a model: tasks or memories by id. Every node reaches the same table from the same events.
//
// Items are immutable and shared, so a reader takes a consistent copy of the table cheaply.
//
// Invariants: the lines of all items total at most `bytes_max`, so an export always fits a checkpoint.
// Thread safety: none.
#pragma once

#include <map>
#include <memory>

#include "core/modules/projection/event.h"
#include "core/modules/projection/limits.h"

namespace aspen::projection {

struct Row {
  Item item;
  uint64_t sequence = 0;  // the order of creation
  size_t bytes = 0;       // of its line
};
using RowPtr = std::shared_ptr<const Row>;

// Null: absent.
struct RowChange {
  RowPtr before;
  RowPtr after;
};

class Table {
 public:
  explicit Table(ModelKind kind, size_t bytes_max = kStateBytesMax) : kind_(kind), bytes_max_(bytes_max) {}

  // An error changes nothing: ALREADY_EXISTS, NOT_FOUND, LIMIT_EXCEEDED.
  Result<RowChange> apply(const Event& event, WallNs time);
  // Those with one of `ids`, or all if it is empty.
  std::vector<RowPtr> rows(std::vector<std::string> ids = {}) const;

 private:
  const ModelKind kind_;
  const size_t bytes_max_;
  std::map<std::string, RowPtr> rows_;
  size_t bytes_ = 0;
  uint64_t last_sequence_ = 0;
};

// The conditions of a query.
class Filter {
 public:
  explicit Filter(Query query);
  bool matches(const RowPtr& row) const;
  // Sorts and applies the limit.
  void arrange(std::vector<RowPtr>& rows) const;

 private:
  Query query_;  // with sorted lists and `contains` in lower case
};

// The changes that one watch has not delivered yet. Only an item's latest state is kept, so a slow watch is
// bounded by the size of the table.
class PendingChanges {
 public:
  explicit PendingChanges(Query query) : filter_(std::move(query)) {}
  void note(const RowChange& change);
  bool empty() const { return changes_.empty(); }
  // In the order of their last events. An item that no longer matches has only `id` and `removed`.
  std::vector<Item> take();

 private:
  struct Change {
    bool delivered = false;  // the watcher has the item
    uint64_t order = 0;
    RowPtr row = {};
  };

  const Filter filter_;
  std::map<std::string, Change> changes_;
  uint64_t last_order_ = 0;
};

}  // namespace aspen::projection
