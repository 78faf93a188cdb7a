// The rows of logs in the system keyspace. Only members use them.
#pragma once

#include "core/modules/eventlog/protocol.h"
#include "core/replicas/catalog.h"

namespace aspen::eventlog {

inline module::Span all_logs() {
  return module::Span::prefix(module::Area::event_log, {});
}

// Its value is the log's size in eight big-endian bytes (admission.h).
inline Bytes size_key(BytesView name) {
  return module::system_key(module::Area::log_use, name);
}

// As replicas::Catalog::Decode, and back; in kind.cc.
Result<replicas::Entry> decode_log(BytesView row, const NodeId& network);
Entry log_of(const replicas::Entry& entry);

}  // namespace aspen::eventlog
