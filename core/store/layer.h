// Rows that lie over others: an iterator sees both as one, the upper ones where there are two of a key.
//
// A row that says that there is none hides the one below. Ranges of keys may be erased as a whole: then
// nothing below counts in them.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <vector>

#include "core/store/store.h"
#include "core/store/tree.h"

namespace aspen::store {

struct Layer {
  Tree rows;
  std::vector<KeyRange> erased = {};  // below the rows; few

  void apply(const Batch& batch);
  bool hides(BytesView key) const;
  bool empty() const { return rows.empty() && erased.empty(); }
};

// `passed`, which outlives the iterator, counts the rows that it passes over because they say that there is
// none. After `marks_max` of them in one move it stops (Iterator::stopped_at). It ends where it leaves
// `range`.
std::unique_ptr<Iterator> iterate_over(Layer above, std::unique_ptr<Iterator> below, size_t* passed = nullptr,
                                       size_t marks_max = SIZE_MAX, const KeyRange& range = {});

}  // namespace aspen::store
