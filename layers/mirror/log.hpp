// An event log as a hash chain. Offsets are the origin's, except in calls of the local log.
//
//   source: begin      only for a new mirror: the first offset, and the chain's value there
//   source: records    each message with the seal of the chain after it
//
// A seal states {log: its id, start: where the chain began, first: the oldest offset that is kept, end, hash,
// time: that of the last record}. A mirror's position is {seal, end, hash, base, base_hash, shift, log,
// chain, unsealed}: `base` is its oldest offset, and `log` the local log's id. To pass the log on in pieces
// that can be verified, it also keeps a seal under seals/END for about every 256 KiB.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

inline string milestone_key(const Catalog& catalog, const string& name, uint64_t end) {
  const string digits = std::to_string(end);
  return catalog.state_key(name, "seals/" + string(20 - digits.size(), '0') + digits);
}

// Visits a mirror's records from the offset `begin` to `end`.
template <class Visit>
void read_mirrored(const Catalog& catalog, const Definition& definition, const Json& position, uint64_t begin,
                   uint64_t end, Visit visit) {
  if (begin >= end) return;
  const aspen::LogReader reader = catalog.wait(catalog.node.event_log_read(
      definition.into, {.offset = begin - number(position, "shift"),
                        .count_max = static_cast<uint32_t>(std::min<uint64_t>(end - begin, 4096)),
                        .log_id = number(position, "log")}));
  while (begin < end) {
    const std::vector<aspen::LogRecord> records = catalog.wait(reader.next());
    if (records.empty()) throw Halt("the log " + ticked(definition.into) + " has lost mirrored records");
    for (size_t i = 0; i < records.size() && begin < end; ++i) visit(begin++, records[i].data);
  }
}

}  // namespace mirror
