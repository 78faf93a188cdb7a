// Copies of ranges of rows. The least recently used range is evicted first.
//
// Requires: the start of a range is a prefix of each of its keys.
// Thread safety: none.
#pragma once

#include <aspen/store_types.hpp>
#include <list>
#include <map>

namespace layers::fuse {

class RowCache {
 public:
  static constexpr size_t kBytesMax = 64 << 20;
  static constexpr size_t kRangeBytesMax = 4 << 20;

  struct Range {
    void add(aspen::Entry row);

    std::string start, end;
    std::vector<aspen::Entry> rows{};
    uint64_t revision{};                                        // at which it was read
    size_t bytes = kOverheadBytes + start.size() + end.size();  // of memory
  };
  using Pointer = std::shared_ptr<const Range>;

  Pointer find(const std::string& start, const std::string& end);
  void insert(Pointer range);
  // Drops the ranges that include `key`.
  void drop(std::string_view key);
  void clear() { *this = {}; }
  bool empty() const { return ranges_.empty(); }

 private:
  static constexpr size_t kOverheadBytes = 256;
  // By the start and the end, which point into the range.
  using Index = std::map<std::pair<std::string_view, std::string_view>, std::list<Pointer>::iterator>;

  Index::iterator erase(Index::iterator found);

  std::list<Pointer> ranges_;  // the most recently used first
  Index index_;
  size_t bytes_ = 0;
};

}  // namespace layers::fuse
