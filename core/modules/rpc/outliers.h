// The providers whose calls keep timing out, although their nodes answer pings: a blocked event loop, say.
//
// After kOutlierTimeouts timeouts in a row a provider is ejected, which makes it the last choice. After each
// pause one call probes it, and the pause doubles. A reply, or its handler's error, brings it back.
//
// A call that was cancelled, or a stream without a part, may just be a long poll. It counts as a timeout once
// another provider has answered the same method sooner.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "core/base/node_id.h"
#include "core/base/time.h"
#include "core/modules/rpc/validate.h"
#include "core/rt/backoff.h"

namespace aspen::rpc {

inline constexpr uint64_t kOutlierTimeouts = 3;
inline constexpr DurationNs kOutlierMargin = 5 * kMillisecond;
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
    count(records_[node][std::string(service)], 1, now);
  }
  void abandoned(const NodeId& node, Target target, DurationNs waited) {
    Record& record = records_[node][std::string(target.service)];
    if (record.method != target.method) record.abandoned = 0;
    record.method = target.method;
    record.waited = record.abandoned++ == 0 ? waited : std::min(record.waited, waited);
  }
  void answered(const NodeId& node, Target target, DurationNs took, TimeNs now) {
    for (const auto& [other, services] : records_) {
      Record* record = other != node ? find(other, target.service) : nullptr;
      if (record == nullptr || record->abandoned == 0 || record->method != target.method) continue;
      const uint64_t abandoned = std::exchange(record->abandoned, 0);
      if (took + kOutlierMargin < record->waited) count(*record, abandoned, now);
    }
    if (find(node, target.service) == nullptr) return;
    records_[node].erase(std::string(target.service));
    if (records_[node].empty()) forget(node);
  }

  void forget(const NodeId& node) { records_.erase(node); }
  uint64_t ejections() const { return ejections_; }

 private:
  struct Record {
    uint64_t timeouts = 0;  // in a row
    rt::Backoff pause{kOutlierPause, kOutlierPauseMax};
    TimeNs until = 0;
    // The abandoned calls that are yet to be compared, and the shortest wait among them.
    std::string method;
    uint64_t abandoned = 0;
    DurationNs waited = 0;
  };

  void count(Record& record, uint64_t timeouts, TimeNs now) {
    const uint64_t before = std::exchange(record.timeouts, record.timeouts + timeouts);
    if (record.timeouts < kOutlierTimeouts) return;
    record.until = now + record.pause.peek();
    if (before < kOutlierTimeouts) ++ejections_;
  }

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
