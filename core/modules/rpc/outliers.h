// The providers whose calls keep timing out, although their nodes answer pings: a blocked event loop, say.
//
// After kOutlierTimeouts timeouts in a row a provider is ejected, which makes it the last choice. After each
// pause one call probes it, and the pause doubles. A reply, or its handler's error, brings it back.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "core/base/node_id.h"
#include "core/base/time.h"
#include "core/rt/backoff.h"

namespace aspen::rpc {

inline constexpr uint64_t kOutlierTimeouts = 3;
inline constexpr DurationNs kOutlierPause = 2 * kSecond;
inline constexpr DurationNs kOutlierPauseMax = 30 * kSecond;

class Outliers {
 public:
  bool ejected(const NodeId& node, std::string_view service, TimeNs now) {
    const Record* record = find(node, service);
    return record != nullptr && now < record->until;
  }

  void chosen(const NodeId& node, std::string_view service, TimeNs now) {
    Record* record = find(node, service);
    if (record == nullptr || record->timeouts < kOutlierTimeouts || now < record->until) return;
    record->pause.next();
    record->until = now + record->pause.peek();
  }

  void timed_out(const NodeId& node, std::string_view service, TimeNs now) {
    Record& record = records_[node][std::string(service)];
    if (++record.timeouts >= kOutlierTimeouts) record.until = now + record.pause.peek();
    if (record.timeouts == kOutlierTimeouts) ++ejections_;
  }

  void answered(const NodeId& node, std::string_view service) {
    if (find(node, service) == nullptr) return;
    records_[node].erase(std::string(service));
    if (records_[node].empty()) forget(node);
  }

  void forget(const NodeId& node) { records_.erase(node); }
  uint64_t ejections() const { return ejections_; }

 private:
  struct Record {
    uint64_t timeouts = 0;  // in a row
    rt::Backoff pause{kOutlierPause, kOutlierPauseMax};
    TimeNs until = 0;
  };

  Record* find(const NodeId& node, std::string_view service) {
    const auto services = records_.find(node);
    if (services == records_.end()) return nullptr;
    const auto found = services->second.find(service);
    return found != services->second.end() ? &found->second : nullptr;
  }

  std::map<NodeId, std::map<std::string, Record, std::less<>>> records_;  // of connected nodes
  uint64_t ejections_ = 0;
};

}  // namespace aspen::rpc
