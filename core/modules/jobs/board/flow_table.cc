#include "core/modules/jobs/board/flow_table.h"

#include "core/base/mutant.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kFlowRowsPerScan = 500;
constexpr uint32_t kLogRowsPerScan = 500;

}  // namespace

// False if the workflow is too large.
Result<bool> FlowTable::add_step(JobRow& job, const Record& record) {
  const Bytes row = tables_.key(Table::step, sortable(job.id) + record.key);
  ASPEN_TRY(const auto known, object_.get(row));
  if (known) return true;
  // Compensations are not limited by the others: there is at most one per step.
  const bool compensates =
      record.role == StepRole::compensation && job.uncompensated > 0 && record.value.data.empty();
  if (!compensates && (job.steps >= kStepsMax || job.extra_bytes + record.value.data.size() > kJobBytesMax))
    return false;
  if (record.role == StepRole::compensable) ++job.uncompensated;
  if (compensates) --job.uncompensated;
  ASPEN_CHECK(store_step(job, record.key, record.value));
  return true;
}

Result<> FlowTable::store_step(JobRow& job, const std::string& step, const Value& value) {
  ++job.steps;
  job.extra_bytes += kExtraRowBytes + step.size() + value.data.size();
  job.failures = 0;
  if (ASPEN_MUTANT("job-forgets-steps")) return {};
  ASPEN_CHECK(object_.put(tables_.key(Table::step, sortable(job.id) + step), codec::encode(StepRow{value})));
  if (!tables_.keeps_details()) return {};
  return object_.put(tables_.key(Table::history, sortable(job.id) + step),
                     codec::encode(HistoryRow{job.steps, object_.now(), job.attempt, job.started}));
}

Result<bool> FlowTable::is_closed(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !tables_.ends_runs()) return false;
  ASPEN_TRY(const std::optional<Bytes> closed, object_.get(tables_.key(Table::flow, closed_key(job.id))));
  return closed.has_value();
}

Result<FlowRow> FlowTable::read_flow(const JobRow& job) {
  if (job.extra_bytes == 0 || !tables_.keeps_details()) return FlowRow();
  ASPEN_TRY(std::optional<FlowRow> flow, tables_.read<FlowRow>(tables_.key(Table::flow, sortable(job.id))));
  return std::move(flow).value_or(FlowRow());
}

Result<> FlowTable::store_flow(JobRow& job, const FlowRow& flow) {
  const Bytes row = tables_.key(Table::flow, sortable(job.id));
  ASPEN_TRY(const std::optional<Bytes> known, object_.get(row));
  if (!known) job.extra_bytes += kExtraRowBytes;
  return object_.put(row, codec::encode(flow));
}

Result<std::vector<kv::KeyRecord>> FlowTable::first_mail(const JobRow& job, const std::string& mailbox) {
  const Bytes prefix = tables_.key(Table::flow, mail_prefix(job.id) + mailbox + '\0');
  return object_.scan(prefix, prefix_end(prefix), 1);
}

// 0 unless the step has begun to wait, with a timeout.
Result<WallNs> FlowTable::deadline_of(const JobRow& job, const std::string& open_key) {
  ASPEN_TRY(const auto open, tables_.read<StepRow>(tables_.key(Table::step, sortable(job.id) + open_key)));
  if (!open || open->value.data.size() != sizeof(uint64_t)) return WallNs{0};
  return static_cast<WallNs>(std::min<uint64_t>(from_sortable(open->value.data), INT64_MAX));
}

Result<FlowRow> FlowTable::stop_waiting(JobRow& job) {
  if (!job.workflow) return FlowRow();
  ASPEN_TRY(FlowRow flow, read_flow(job));
  if (flow.awaited.empty() && !flow.diverged) return flow;
  if (flow.diverged) ASPEN_CHECK(object_.erase(tables_.key(Table::diverged, sortable(job.id))));
  if (flow.diverged && job.error.starts_with(tables_.ends_runs() ? kPausedMark : kDivergedMark)) {
    const size_t cause = job.error.find(kCompensationCause);
    job.error.erase(0, cause == std::string::npos ? cause : cause + kCompensationCause.size());
  }
  flow.awaited.clear();
  flow.diverged = false;
  ASPEN_CHECK(store_flow(job, flow));
  return flow;
}

Result<> FlowTable::mark_diverged(JobRow& job, const std::string& reason) {
  job.error =
      marked(tables_.ends_runs() && reason.starts_with(kRaisedMark) ? kPausedMark : kDivergedMark, reason) +
      (job.compensating ? marked(kCompensationCause, job.error) : std::string());
  ASPEN_TRY(FlowRow flow, read_flow(job));
  flow.diverged = true;
  ASPEN_CHECK(store_flow(job, flow));
  return object_.put(tables_.key(Table::diverged, sortable(job.id)), {});
}

Result<> FlowTable::erase_steps(JobRow& job) {
  const Bytes prefix = tables_.key(Table::step, sortable(job.id));
  ASPEN_TRY(const auto steps, object_.scan(prefix, prefix_end(prefix), kFlowRowsPerScan));
  for (const kv::KeyRecord& row : steps) {
    const Bytes step_key = row.key.substr(prefix.size());
    ASPEN_TRY(const StepRow step, codec::decode<StepRow>(row.record.value, "step"));
    // The size of an ended job stays, because State::kept_bytes has it.
    if (!job.ended()) job.extra_bytes -= kExtraRowBytes + step_key.size() + step.value.data.size();
    tables_.bytes += step.value.data.size();
    ASPEN_CHECK(object_.erase(row.key));
    ASPEN_CHECK(object_.erase(tables_.key(Table::history, sortable(job.id) + step_key)));
  }
  job.steps = steps.empty() ? 0 : job.steps - static_cast<uint32_t>(steps.size());
  return {};
}

Result<> FlowTable::clear_old_run(JobRow& job) {
  if (!job.workflow) return {};
  ASPEN_TRY(FlowRow flow, read_flow(job));
  if (!flow.restarting) return {};
  if (job.steps > 0) ASPEN_CHECK(erase_steps(job));
  ASPEN_TRY(const bool has_log, erase_log(job));
  flow.restarting = job.steps > 0 || has_log;
  return store_flow(job, flow);
}

// In reverse, so that the FlowRow goes last.
Result<bool> FlowTable::erase_flow(JobRow& job) {
  if (job.extra_bytes == 0 || !tables_.keeps_details()) return false;
  if (job.steps > 0) {
    ASPEN_CHECK(erase_steps(job));
    return true;
  }
  const Bytes prefix = tables_.key(Table::flow, sortable(job.id));
  ASPEN_TRY(const std::optional<Bytes> flow, object_.get(prefix));
  if (!flow) return false;
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kFlowRowsPerScan, true));
  for (const kv::KeyRecord& row : rows) {
    if (tables_.orders_runs()) tables_.bytes += row.record.value.size();
    ASPEN_CHECK(erase_flow_row(job, row.key));
  }
  return true;
}

Result<std::optional<RunRow>> FlowTable::read_run(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !tables_.orders_runs()) return std::optional<RunRow>();
  return tables_.read<RunRow>(tables_.key(Table::flow, run_key(job.id)));
}

Result<> FlowTable::store_run(const JobRow& job, const RunRow& run) {
  return object_.put(tables_.key(Table::flow, run_key(job.id)), codec::encode(run));
}

// A child's first dependent is its parent.
Result<bool> FlowTable::is_child_of_run(const JobRow& job) {
  if (job.dependents == 0) return false;
  ASPEN_TRY(const auto parent,
            tables_.read<JobRef>(tables_.key(Table::dependent, sortable(job.id) + sortable(0))));
  if (!parent) return false;
  ASPEN_TRY(const auto child,
            object_.get(row_key(parent->kind, Table::flow, child_prefix(parent->id) + tables_.name(job.id))));
  ASPEN_TRY(const auto run, object_.get(row_key(parent->kind, Table::flow, run_key(parent->id))));
  return child && run;
}

Result<std::optional<Terms>> FlowTable::terms_for(const JobRow& job, const Open& offer, bool ordered) {
  if (!tables_.orders_runs() || !offer.has(kTermsTag)) return std::optional<Terms>();
  Terms terms{.token = job.token,
              .ordered = offer.has(kTurnsTag) && (ordered || job.steps == 0),
              .has_rows = ordered,
              .timed = job.policy.timeout != 0,
              .submitted = job.submitted,
              .started = job.started};
  ASPEN_TRY(terms.inline_result, is_child_of_run(job));
  if (terms.ordered && !ordered && job.extra_bytes > 0) {
    ASPEN_TRY(const auto flow, object_.get(tables_.key(Table::flow, sortable(job.id))));
    terms.has_rows = flow.has_value();
  }
  return terms.ordered || terms.inline_result ? std::optional(terms) : std::nullopt;
}

Result<uint32_t> FlowTable::step_tries(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !tables_.ends_runs()) return 0;
  ASPEN_TRY(const std::optional<Bytes> tries, object_.get(tables_.key(Table::flow, tries_key(job.id))));
  return tries ? static_cast<uint32_t>(from_sortable(*tries)) : 0;
}

Result<bool> FlowTable::erase_log(JobRow& job) {
  ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
  if (!run) return false;
  const Bytes prefix = tables_.key(Table::flow, log_prefix(job.id));
  const auto count = static_cast<uint32_t>(std::min<uint64_t>(run->writes, kLogRowsPerScan));
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix + sortable(run->writes), count, true));
  for (const kv::KeyRecord& row : rows) {
    job.extra_bytes -= kExtraRowBytes + row.record.value.size();
    tables_.bytes += row.record.value.size();
    ASPEN_CHECK(object_.erase(row.key));
  }
  const uint64_t left = rows.empty() ? 0 : run->writes - rows.size();
  ASPEN_CHECK(store_run(job, {.writes = left}));
  return left > 0;
}

Result<> FlowTable::erase_flow_row(const JobRow& job, const Bytes& row) {
  const Bytes calls = tables_.key(Table::flow, call_prefix(job.id));
  if (row.starts_with(calls)) ASPEN_CHECK(object_.sibling({}).erase(row.substr(calls.size())));
  return object_.erase(row);
}

}  // namespace aspen::coord::board
