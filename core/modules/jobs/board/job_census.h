// What a damaged kind has left of each job's further rows, and whether that is all that the job needs.
//
// Thread safety: none.
#pragma once

#include "core/kv/damaged_rows.h"
#include "core/modules/jobs/board/flow_rows.h"

namespace aspen::coord::board {

struct JobParts {
  uint64_t payload_bytes = 0;
  uint64_t extra_bytes = 0;  // as JobRow::extra_bytes
  uint32_t steps = 0;
  uint64_t last_line = 0;
  uint32_t last_attempt = 0;
  bool has_flow_rows = false;
  FlowRow flow = {};
  uint64_t mails = 0;
  uint64_t children = 0;
  uint64_t writes = 0;         // of its log
  uint64_t stated_writes = 0;  // by its RunRow
};

// Erases the rows of jobs whose JobRow is lost, and reports those jobs. The result has their ids too.
std::map<uint64_t, JobParts> count_parts(kv::DamagedRows& rows, const std::string& kind);

// A job that has lost only lines of its log or records of its failures is whole.
bool is_whole(const kv::DamagedRows& rows, const std::string& kind, const JobRow& job, const JobParts& parts);

}  // namespace aspen::coord::board
