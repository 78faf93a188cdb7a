// Which logs exist, and on which members: one entry per log in the system keyspace. Only members use it.
//
// Calls retry until the task's deadline. Errors: those of module::SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/modules/eventlog/protocol.h"

namespace aspen::eventlog {

struct Row {
  Entry entry;
  uint64_t revision = 0;  // of its last change
};

struct Rows {
  std::vector<Row> rows;  // by name
  uint64_t revision = 0;  // at which they were read
};

inline module::Span all_logs() {
  return module::Span::prefix(module::Area::event_log, {});
}

// Its value is the log's size in eight big-endian bytes (admission.h).
inline Bytes size_key(BytesView name) {
  return module::system_key(module::Area::log_use, name);
}

class Catalog {
 public:
  explicit Catalog(module::SystemStore& store) : store_(store) {}

  // At most one row.
  rt::Task<Result<Rows>> find(rt::Cx& cx, std::string name);
  // The first kListPage rows after that name which are `wanted`.
  rt::Task<Result<Rows>> page(rt::Cx& cx, std::string after, bool stale,
                              std::function<bool(std::string_view name)> wanted);
  // Stores the entry unless its row has changed since `revision` (0: did not exist). Returns the row as it is
  // afterwards.
  rt::Task<Result<Rows>> replace(rt::Cx& cx, uint64_t revision, Entry entry);
  // Removes the row if it is of that log, with the checkpoints of the log's folds.
  rt::Task<Result<>> erase(rt::Cx& cx, std::string name, uint64_t id);

 private:
  module::SystemStore& store_;
};

}  // namespace aspen::eventlog
