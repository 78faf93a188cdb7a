// An event log as a hash chain. Offsets are the origin's, except in calls of the local log.
//
//   source: begin      only for a new mirror: the first offset, and the chain's value there
//   source: records    each message with the seal of the chain after it
//   source: cursors    if the mirror asks: the cursors and the retention as JSON, with a seal of their own.
//                      The row `cursors` keeps the last one for a promotion
//
// A seal states {log: its id, start: where the chain began, first: the oldest offset that is kept, end, hash,
// time: that of the last record}. A mirror's position is {seal, end, hash, base, base_hash, shift, log,
// chain, unsealed}: `base` is its oldest offset, and `log` the local log's id. To pass the log on in pieces
// that can be verified, it also keeps a seal under seals/END for about every 256 KiB.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

inline constexpr size_t kAppendBytesMax = 4 * kMiB;

using Cursors = std::map<string, uint64_t>;

// Throws kUnavailable if the log has no leader.
std::optional<aspen::LogInfo> find_log(const Catalog& catalog, const string& name);
void delete_log(const Catalog& catalog, const string& name);
// Makes an empty log that starts at `offset`, or below cluster version 5 at 0.
aspen::LogInfo start_log(const Catalog& catalog, const string& name, uint64_t offset,
                         aspen::EventLogConfigureOptions options = {});
Cursors cursors_of(const Catalog& catalog, const string& name);
void save_cursors(const Catalog& catalog, const aspen::LogInfo& log, const Cursors& cursors);

// Appends records in batches, from the local offset `end` on. Throws kFenced if another writer comes between.
class LogAppender {
 public:
  LogAppender(const Catalog& catalog, string name, uint64_t id, uint64_t end)
      : catalog_(catalog), name_(std::move(name)), id_(id), end_(end) {}

  void add(string_view record);
  void finish() { send(0); }

 private:
  void send(size_t unanswered_max);

  const Catalog& catalog_;
  const string name_;
  const uint64_t id_;
  uint64_t end_;
  Strings records_;
  size_t bytes_ = 0;
  std::deque<aspen::Op<aspen::LogAppended>> appends_;
};

inline string milestone_key(const Catalog& catalog, const string& name, uint64_t end) {
  const string digits = std::to_string(end);
  return catalog.state_key(name, "seals/" + string(20 - digits.size(), '0') + digits);
}

// Visits a mirror's records from the offset `begin` to `end`.
template <class Visit>
void read_mirrored(const Catalog& catalog, const string& log, const Json& position, uint64_t begin,
                   uint64_t end, Visit visit) {
  if (begin >= end) return;
  const aspen::LogReader reader = catalog.wait(catalog.node.event_log_read(
      log, {.offset = begin - number(position, "shift"),
            .count_max = static_cast<uint32_t>(std::min<uint64_t>(end - begin, 4096)),
            .log_id = number(position, "log")}));
  while (begin < end) {
    const std::vector<aspen::LogRecord> records = catalog.wait(reader.next());
    if (records.empty()) throw Halt("the log " + ticked(log) + " has lost mirrored records");
    for (size_t i = 0; i < records.size() && begin < end; ++i) visit(begin++, records[i].data);
  }
}

}  // namespace mirror
