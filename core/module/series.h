// How Module::status() becomes metrics. Key K of module M is exported as aspen_M_K.
//
//   "subscriptions"                     a gauge
//   "missed_total"                      a counter: it only rises while the node runs
//   "pause_ns_total", "oldest_ns"       nanoseconds, exported as seconds
//   series("sent_total", "channel", c)  one series of a metric with a label; not in the status document
//
// A key is used either with a label or without one. Do not end a key in _count, _sum or _bucket.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace aspen::module {

// Label values per metric and node. The exporter adds up further ones under kOtherSeries.
inline constexpr size_t kSeriesMax = 64;
inline constexpr std::string_view kOtherSeries = "(all others)";

// `value` is any text; the exporter escapes it.
inline std::string series(std::string_view key, std::string_view label, std::string_view value) {
  return std::string(key).append(" ").append(label).append("=").append(value);
}

// A counter per name, in bounded memory: names after the first kSeriesMax share one.
class CounterByName {
 public:
  // The reference is valid as long as this object, so a hot path can keep it.
  uint64_t& operator[](std::string_view name) {
    auto found = values_.find(name);
    if (found == values_.end() && values_.size() >= kSeriesMax) found = values_.find(name = kOtherSeries);
    return found != values_.end() ? found->second : values_[std::string(name)];
  }

  void report(std::map<std::string, uint64_t>& counters, std::string_view key, std::string_view label) const {
    for (const auto& [name, value] : values_) counters[series(key, label, name)] = value;
  }

 private:
  std::map<std::string, uint64_t, std::less<>> values_;
};

}  // namespace aspen::module
