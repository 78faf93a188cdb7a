#include "core/modules/jobs/board/tables.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/module/object_name.h"

namespace aspen::coord::board {

Tables::Tables(Object& of) : object(of), kind(module::ObjectName(of.name()).name) {}

Result<JobRow> Tables::require(uint64_t id) {
  ASPEN_TRY(std::optional<JobRow> job, find(id));
  if (!job) return fail(Code::CORRUPT, "job {} is missing", name(id));
  return *std::move(job);
}

Result<> Tables::store(const JobRow& job) {
  ASPEN_TEST_ASSERT((job.status == Status::running) == (job.token != 0));
  ASPEN_TEST_ASSERT(job.ended() || (job.status == Status::ready) == (job.position != 0));
  ASPEN_TEST_ASSERT(job.status != Status::delayed || job.timer != 0);  // nothing else would wake it
  return object.put(key(Table::job, sortable(job.id)), codec::encode(job));
}

bool Tables::has_room() const {
  const size_t rows = object.changed_rows() + (3 * siblings);
  return rows < lab_limit("jobs-entry-rows", kEntryRowsMax, 16) && bytes < kPayloadBytesMax;
}

Result<> Tables::push(Line& line, Table table, const Bytes& rest, BytesView value) {
  line.add(rest);
  return object.put(key(table, rest), value);
}

Result<> Tables::remove(Line& line, Table table, const Bytes& rest) {
  ASPEN_TEST_ASSERT(line.size > 0 && rest >= line.front);
  --line.size;
  return object.erase(key(table, rest));
}

Result<std::vector<kv::KeyRecord>> Tables::peek(Line& line, Table table, uint64_t count) {
  const Bytes prefix = key(table);
  ASPEN_TRY(auto rows, object.scan(prefix + line.front, prefix_end(prefix),
                                   static_cast<uint32_t>(std::min(count, line.size))));
  if (rows.empty()) return fail(Code::CORRUPT, "an index of job kind {} has lost rows", kind);
  for (kv::KeyRecord& row : rows) row.key.erase(0, prefix.size());
  line.front = rows.front().key;
  return rows;
}

Result<Configure> Tables::configured() {
  ASPEN_TRY(const std::optional<Configure> stored, read<Configure>(key(Table::configured)));
  return stored.value_or(Configure{});
}

}  // namespace aspen::coord::board
