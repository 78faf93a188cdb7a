#include "core/modules/jobs/board/details.h"

#include "core/modules/jobs/board/retried.h"

namespace aspen::coord::board {

Result<> Details::store_input(JobRow& job, const Submit& submit) {
  const bool has_headers = submit.headers && !(submit.address && submit.headers->empty());
  if (!tables_.keeps_details() || (!has_headers && submit.after.empty())) return {};
  const Bytes row = codec::encode(InputRow{submit.headers.value_or(module::Headers()), submit.after});
  job.extra_bytes += kExtraRowBytes + row.size();
  return object_.put(tables_.key(Table::input, sortable(job.id)), row);
}

Result<InputRow> Details::read_input(const JobRow& job) {
  if (job.extra_bytes == 0) return InputRow();
  ASPEN_TRY(std::optional<InputRow> input,
            tables_.read<InputRow>(tables_.key(Table::input, sortable(job.id))));
  return std::move(input).value_or(InputRow());
}

Result<> Details::add_lines(JobRow& job, const std::vector<std::string>& lines, uint32_t dropped) {
  const auto line_key = [&](uint64_t number) {
    return tables_.key(Table::log, sortable(job.id) + sortable(number));
  };
  const uint64_t before = job.log_lines;
  job.log_lines += dropped + lines.size();
  for (uint64_t old = before < kLogLinesMax ? 1 : before - kLogLinesMax + 1;
       old <= before && old + kLogLinesMax <= job.log_lines; ++old) {
    ASPEN_TRY(const auto row, object_.get(line_key(old)));
    if (row) job.extra_bytes -= kExtraRowBytes + row->size();
    ASPEN_CHECK(object_.erase(line_key(old)));
  }
  uint64_t number = before + dropped;
  for (const std::string& text : lines) {
    const Bytes row = codec::encode(LogRow{object_.now(), job.attempt, text});
    job.extra_bytes += kExtraRowBytes + row.size();
    ASPEN_CHECK(object_.put(line_key(++number), row));
  }
  return {};
}

Result<> Details::add_failure(JobRow& job, const std::string& error, BytesView trace) {
  if (!tables_.keeps_details()) return {};
  const Bytes slot = failure_key(tables_.kind, job.id, job.attempt);
  ASPEN_TRY(const std::optional<Bytes> replaced, object_.get(slot));
  if (replaced) job.extra_bytes -= kExtraRowBytes + replaced->size();
  const Bytes row = codec::encode(FailureRow{job.attempt, object_.now(), job.node, error, Bytes(trace)});
  job.extra_bytes += kExtraRowBytes + row.size();
  return object_.put(slot, row);
}

Result<> Details::erase_details(const JobRow& job) {
  for (uint64_t line = job.log_lines; line > 0 && line + kLogLinesMax > job.log_lines; --line)
    ASPEN_CHECK(object_.erase(tables_.key(Table::log, sortable(job.id) + sortable(line))));
  if (job.extra_bytes == 0 || !tables_.keeps_details()) return {};
  std::vector<Bytes> rows{tables_.key(Table::input, sortable(job.id))};
  if (tables_.ends_runs()) rows.push_back(tables_.key(Table::active_id, sortable(job.id)));
  if (tables_.ends_runs()) rows.push_back(retried_key(tables_.kind, job.id));
  if (asks_for_rights(job.policy) || tables_.knows_descendants())
    rows.push_back(tables_.key(Table::rights, sortable(job.id)));
  if (job.workflow && tables_.knows_descendants())
    rows.push_back(tables_.key(Table::failed_branch, sortable(job.id)));
  for (uint32_t attempt = 1; attempt <= std::min(job.attempt, kFailuresMax); ++attempt)
    rows.push_back(failure_key(tables_.kind, job.id, attempt));
  for (const Bytes& row : rows) {
    ASPEN_TRY(const std::optional<Bytes> stored, object_.get(row));
    if (stored) ASPEN_CHECK(object_.erase(row));
  }
  return {};
}

}  // namespace aspen::coord::board
