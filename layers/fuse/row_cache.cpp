#include "layers/fuse/row_cache.hpp"

namespace layers::fuse {

void RowCache::Range::add(aspen::Entry row) {
  bytes += kOverheadBytes + row.key.size() + row.value.size();
  rows.push_back(std::move(row));
}

RowCache::Pointer RowCache::find(const std::string& start, const std::string& end) {
  const auto found = index_.find({start, end});
  if (found == index_.end()) return nullptr;
  ranges_.splice(ranges_.begin(), ranges_, found->second);
  return ranges_.front();
}

void RowCache::insert(Pointer range) {
  if (range->bytes > kRangeBytesMax || index_.contains({range->start, range->end})) return;
  bytes_ += range->bytes;
  const Range& added = *ranges_.emplace_front(std::move(range));
  index_[{added.start, added.end}] = ranges_.begin();
  while (bytes_ > kBytesMax) erase(index_.find({ranges_.back()->start, ranges_.back()->end}));
}

void RowCache::drop(std::string_view key) {
  for (std::string_view start = key; !start.empty(); start.remove_suffix(1)) {
    for (auto each = index_.upper_bound({start, key}); each != index_.end() && each->first.first == start;)
      each = erase(each);
  }
}

RowCache::Index::iterator RowCache::erase(Index::iterator found) {
  const auto range = found->second;
  const auto next = index_.erase(found);
  bytes_ -= (*range)->bytes;
  ranges_.erase(range);
  return next;
}

}  // namespace layers::fuse
