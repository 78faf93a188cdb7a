#include "core/modules/jobs/board/job_census.h"

#include "core/base/mutant.h"
#include "core/module/steps/mending.h"
#include "core/modules/jobs/board/retried.h"

namespace aspen::coord::board {
namespace {

constexpr Table kTablesById[] = {Table::payload, Table::input,     Table::rights, Table::step,
                                 Table::history, Table::flow,      Table::log,    Table::failure,
                                 Table::needed,  Table::dependent, kRetriedTable, Table::active_id};
constexpr Table kEssentialTables[] = {Table::job,  Table::input, Table::rights,
                                      Table::step, Table::flow,  Table::active_id};

void count_flow_row(kv::DamagedRows& rows, JobParts& parts, const Bytes& rest, const Bytes& value) {
  const uint64_t id = from_sortable(rest);
  const bool is_mail = rest.starts_with(mail_prefix(id)) || rest.starts_with(queue_prefix(id));
  const bool is_write = rest.starts_with(log_prefix(id));
  if (!std::exchange(parts.has_flow_rows, true)) parts.extra_bytes += kExtraRowBytes;  // of the FlowRow
  if (rest == sortable(id)) parts.flow = decode_row<FlowRow>(rows, value);
  if (rest == run_key(id)) parts.stated_writes = decode_row<RunRow>(rows, value).writes;
  if (rest.starts_with(child_prefix(id))) ++parts.children;
  if (is_mail && rest.size() > request_key(id, 0).size()) ++parts.mails;
  if (is_write) ++parts.writes;
  if (is_mail || is_write || rest.starts_with(value_prefix(id)) || rest.starts_with(answer_prefix(id)))
    parts.extra_bytes += kExtraRowBytes + value.size();
}

void count_row(kv::DamagedRows& rows, JobParts& parts, Table table, const Bytes& rest, const Bytes& value) {
  const Bytes own_key = rest.substr(sizeof(uint64_t));
  if (table == Table::log) parts.last_line = from_sortable(own_key);
  if (table == Table::failure)
    parts.last_attempt = std::max(parts.last_attempt, decode_row<FailureRow>(rows, value).attempt);
  if (table == Table::payload) {
    parts.payload_bytes = value.size();
  } else if (table == Table::flow) {
    count_flow_row(rows, parts, rest, value);
  } else if (table == Table::step) {
    ++parts.steps;
    parts.extra_bytes += kExtraRowBytes + own_key.size() + decode_row<StepRow>(rows, value).value.data.size();
  } else if (table != Table::history && table != Table::needed && table != Table::dependent) {
    parts.extra_bytes += kExtraRowBytes + (value.size() * (table == Table::active_id ? 2 : 1));
  }
}

}  // namespace

std::map<uint64_t, JobParts> count_parts(kv::DamagedRows& rows, const std::string& kind) {
  std::map<uint64_t, JobParts> jobs;
  for (const Table table : kTablesById) {
    rows.scan(row_key(kind, table), [&](const Bytes& rest, const Bytes& value) {
      const uint64_t id = from_sortable(rest);
      const bool has_job = rows.get(row_key(kind, Table::job, sortable(id))).has_value();
      if (!has_job && !jobs.contains(id)) rows.report("job " + JobRef{kind, id}.to_string());
      count_row(rows, jobs[id], table, rest, value);
      const bool lacks_step = table == Table::history && !rows.get(row_key(kind, Table::step, rest));
      if (!has_job || lacks_step) rows.erase(row_key(kind, table, rest));
    });
  }
  return jobs;
}

bool is_whole(const kv::DamagedRows& rows, const std::string& kind, const JobRow& job,
              const JobParts& parts) {
  if (ASPEN_MUTANT("salvage-runs-partial-jobs")) return true;
  const auto is_hit = [&](Table table) { return rows.is_hit(row_key(kind, table, sortable(job.id))); };
  const bool adds_up = parts.extra_bytes == job.extra_bytes && parts.writes == parts.stated_writes &&
                       parts.mails == parts.flow.mails && parts.children == parts.flow.children;
  return parts.payload_bytes == job.payload_bytes &&
         (adds_up || std::ranges::none_of(kEssentialTables, is_hit));
}

}  // namespace aspen::coord::board
