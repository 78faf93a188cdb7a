// The rows that tell more about a job: what it was submitted with, its log, and its failed attempts. All
// count in JobRow::extra_bytes, so a job without any costs no lookup.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Details {
 public:
  explicit Details(Tables& tables) : tables_(tables) {}

  Result<> store_input(JobRow& job, const Submit& submit);
  Result<InputRow> read_input(const JobRow& job);
  Result<> add_lines(JobRow& job, const std::vector<std::string>& lines, uint32_t dropped);
  Result<> add_failure(JobRow& job, const std::string& error, BytesView trace);
  Result<> erase_details(const JobRow& job);

 private:
  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
