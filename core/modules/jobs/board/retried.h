// How a job had ended before its latest retry. Its links, monitors and supervisor may look only after the
// retry.
#pragma once

#include "core/modules/jobs/board/rows.h"

namespace aspen::coord::board {

inline constexpr Table kRetriedTable{'R'};  // id: the JobRow of that time; from cluster version 6

inline Bytes retried_key(std::string_view kind, uint64_t id) {
  return row_key(kind, kRetriedTable, sortable(id));
}

}  // namespace aspen::coord::board
