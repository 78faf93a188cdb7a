// Keys and pins as one ordered set of entries, so that one hash and one seal cover both:
//
//   'b' DIGEST NAME    a pin, with an empty value. It sorts first, so blobs arrive before keys that name them
//   'k' NAME           a key
//
// NAME lacks the subject's prefix, so a mirror may use another.
//
//   source: ranges, mirror: verdicts, ...   a Comparison, unless the hello says `resumed`
//   source: entries, ...                    the source's entries in the ranges that differ
//   source: changes, ...                    each with the seal of the state after it
#pragma once

#include <set>

#include "layers/mirror/catalog.hpp"
#include "layers/mirror/snapshot.hpp"

namespace mirror {

inline constexpr char kPinTag = 'b', kKeyTag = 'k';

// The rows in the store that hold the entries with one tag.
struct Area {
  char tag;
  string prefix;

  string entry_key(string_view row) const { return tag + string(row.substr(prefix.size())); }
};

// Of a mirror, in the order of their tags. It records its pins as rows, which have revisions and watches.
std::vector<Area> areas_of(const Catalog& catalog, const Definition& definition);
uint64_t current_revision(const Catalog& catalog);
template <class Visit>
void scan_area(const Catalog& catalog, const Area& area, uint64_t revision, Visit visit) {
  for (const aspen::Entry& row : catalog.node.kv_scan({.prefix = area.prefix, .revision = revision})) {
    check_stop(catalog.stop);
    visit(area.entry_key(row.key), row);
  }
}
// What follows the subject's prefix in the name of a pin. Nothing if the pin is not one of the subject's.
std::optional<string> pin_within(const Catalog& catalog, const Subject& subject, const string& pin);
// The entries' keys of the subject's pins, and when each expires in Unix milliseconds; 0 is never.
using Pins = std::map<string, int64_t>;
Pins list_pins(const Catalog& catalog, const Subject& subject);

// A watch that can be polled.
class Tail {
 public:
  Tail(const Catalog& catalog, const aspen::WatchOptions& options)
      : watch_(catalog.wait(catalog.node.watch_open(options))), next_(watch_.next()) {}

  // No events if there are none within `patience`.
  std::vector<aspen::WatchEvent> take(Duration patience);
  bool ready() const { return next_.done(); }
  // Everything up to this revision was taken.
  uint64_t revision() const { return revision_; }

 private:
  aspen::Watch watch_;
  aspen::Op<aspen::WatchBatch> next_;
  uint64_t revision_ = watch_.opened_at();
};

}  // namespace mirror
