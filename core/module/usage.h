// Gauges of things that can be many: the use of limits, and figures of named objects.
//
// Thread safety: none.
#pragma once

#include "core/base/share.h"
#include "core/module/module.h"
#include "core/module/series.h"

namespace aspen::module {

// The monitor takes series(kLimitKey + name, kFullestLabel, object) out of the modules' counters.
inline constexpr std::string_view kLimitKey = "limit_";
inline constexpr std::string_view kFullestLabel = "fullest";

// Records the use of a Descriptor's limit in percent. Of a limit that each object has, the fullest one stays.
void note_use(Counters& into, std::string_view limit, uint64_t used, uint64_t most,
              std::string_view object = {});
// For a table that tickets share, the use is that of the ticket that would be refused first.
void note_use(Counters& into, std::string_view limit, const ShareCounts& counts, size_t most,
              std::string_view object);

// What two series of a metric come to together: their sum, or the worse one of times and percentages.
uint64_t merge_series(std::string_view key, uint64_t one, uint64_t other);

// Gauges of any number of objects in bounded memory. Each gauge names its first kSeriesMax objects.
class ObjectGauges {
 public:
  explicit ObjectGauges(std::string label) : label_(std::move(label)) {}

  void add(const std::string& key, std::string_view object, uint64_t value);
  // For the gauge oldest_age_ns.
  void add_waiting(std::string_view object, WallNs since);
  Counters read(WallNs now) const;

  Counters limits;  // for note_use()

 private:
  std::string label_;
  std::map<std::string, std::map<std::string, uint64_t, std::less<>>> gauges_;
};

}  // namespace aspen::module
