// The rows of one job kind during one step or hook. The other classes of a Board share it.
//
// Invariants: whoever changes a JobRow writes it with store().
// Thread safety: none.
#pragma once

#include "core/module/history.h"
#include "core/module/steps/object.h"
#include "core/modules/jobs/board/flow_rows.h"

namespace aspen::coord::board {

// A key of the tables that are ordered by time.
inline Bytes timed(WallNs time, uint64_t id) {
  return sortable(static_cast<uint64_t>(time)) + sortable(id);
}

inline WallNs first_time(const Line& line) {
  return line.size == 0 ? kNever : static_cast<WallNs>(from_sortable(line.front));
}

inline Outcome attempt_is_over(const std::string& job) {
  return {Error(code::FENCED, fmt::format("this attempt of job {} is over", job))};
}

inline Outcome with_step(Value value) {
  return {.deliveries = {Delivery{.payload = std::move(value)}}};
}

class Tables {
 public:
  explicit Tables(Object& of);

  template <typename Row>
  Result<std::optional<Row>> read(BytesView key) {
    ASPEN_TRY(const std::optional<Bytes> row, object.get(key));
    if (!row) return std::optional<Row>();
    ASPEN_TRY(Row decoded, codec::decode<Row>(*row, "job row"));
    return std::optional<Row>(std::move(decoded));
  }
  Bytes key(Table table, BytesView rest = {}) const { return row_key(kind, table, rest); }
  std::string name(uint64_t id) const { return JobRef{kind, id}.to_string(); }
  Result<std::optional<JobRow>> find(uint64_t id) { return read<JobRow>(key(Table::job, sortable(id))); }
  Result<JobRow> require(uint64_t id);
  Result<> store(const JobRow& job);
  Result<Configure> configured();
  // No job of an earlier history has a higher one.
  uint64_t last_id() const { return std::max(state.last_id, history.first_revision); }
  // Whether the log entry may do more work. Saving a sibling changes up to three more rows.
  bool has_room() const;

  Result<> push(Line& line, Table table, const Bytes& rest, BytesView value = {});
  Result<> remove(Line& line, Table table, const Bytes& rest);
  // The keys are without the table's prefix. Requires: the line is not empty.
  Result<std::vector<kv::KeyRecord>> peek(Line& line, Table table, uint64_t count);

  // Below each version, members of an earlier release apply the same log, and write no such rows.
  bool keeps_details() const { return object.cluster_version() >= kv::kClusterVersionTeams; }
  bool keeps_by_space() const { return object.cluster_version() >= kv::kClusterVersionAgeing; }
  bool orders_runs() const { return object.cluster_version() >= kv::kClusterVersionOrderedRuns; }
  bool keeps_work() const { return object.cluster_version() >= kv::kClusterVersionKeptWork; }
  bool ends_runs() const { return object.cluster_version() >= kv::kClusterVersionRunEndings; }
  bool knows_descendants() const { return object.cluster_version() >= kv::kClusterVersionDescendants; }

  Object& object;
  const std::string kind;
  State state;
  module::History history;
  size_t siblings = 0;  // other kinds that this entry changes
  size_t bytes = 0;     // of payloads and headers that were delivered or copied from schedules
};

}  // namespace aspen::coord::board
