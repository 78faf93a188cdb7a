// The rows of a kind's workflows: their state, steps, mail and logs. It never changes a job's status.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class FlowTable {
 public:
  explicit FlowTable(Tables& tables) : tables_(tables) {}

  Result<bool> add_step(JobRow& job, const Record& record);
  Result<> store_step(JobRow& job, const std::string& step, const Value& value);
  Result<bool> is_closed(const JobRow& job);
  Result<FlowRow> read_flow(const JobRow& job);
  Result<> store_flow(JobRow& job, const FlowRow& flow);
  Result<std::vector<kv::KeyRecord>> first_mail(const JobRow& job, const std::string& mailbox);
  Result<WallNs> deadline_of(const JobRow& job, const std::string& open_key);
  // For a job that leaves its status.
  Result<FlowRow> stop_waiting(JobRow& job);
  Result<> mark_diverged(JobRow& job, const std::string& reason);
  // These two delete a part of the rows. erase_flow() returns whether there were any.
  Result<> clear_old_run(JobRow& job);
  Result<bool> erase_flow(JobRow& job);
  // Empty unless the job is an ordered run.
  Result<std::optional<RunRow>> read_run(const JobRow& job);
  Result<> store_run(const JobRow& job, const RunRow& run);
  Result<std::optional<Terms>> terms_for(const JobRow& job, const Open& offer, bool ordered);
  // The attempts that a lost worker or a failing compensation has at least.
  Result<uint32_t> step_tries(const JobRow& job);
  // A row of Table::flow, and the record of a call if it names one.
  Result<> erase_flow_row(const JobRow& job, const Bytes& row);

 private:
  Result<> erase_steps(JobRow& job);
  Result<bool> is_child_of_run(const JobRow& job);
  // Deletes a part of the log, and returns whether any remains.
  Result<bool> erase_log(JobRow& job);

  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
