// The ranges and index scans of which this node expects to read another page.
//
// A caller does not say that it abandons a list, so an entry expires. Entries only keep history and save
// work: a page can be read without one.
//
// Invariants: at most kListsMax entries, of which kUndosMax have an Undo; the least recently used go first.
// Thread safety: none; the engine thread.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "core/base/bytes.h"
#include "core/base/time.h"

namespace aspen::kv {
class IndexUndo;
}

namespace aspen::node {

class OpenLists {
 public:
  static constexpr DurationNs kPauseMax = 600 * kSecond;
  static constexpr size_t kListsMax = 1024;
  static constexpr size_t kUndosMax = 8;

  struct Place {
    uint64_t revision = 0;
    Bytes request = {};  // for the next page, encoded without its limit
    bool operator==(const Place&) const = default;
  };
  using Undo = std::shared_ptr<kv::IndexUndo>;  // may be null

  void put(Place place, Undo undo, TimeNs now);
  // Removes one entry of that place, if there is one.
  Undo take(const Place& place);
  // Removes the expired entries, and returns the oldest revision of the others.
  std::optional<uint64_t> oldest(TimeNs now);

 private:
  struct Entry {
    Place place;
    Undo undo;
    TimeNs until;
  };
  std::deque<Entry> entries_;  // by `until`
};

}  // namespace aspen::node
