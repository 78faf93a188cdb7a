// Admits new jobs, with their dependencies, their active ids and the signals that come with them.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Submissions {
 public:
  Submissions(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<Outcome> run(const Submit& submit) {
    return submit.is_addressed() ? address(submit) : add_jobs(submit, 0);
  }
  Result<> check_space(const Policy& policy, size_t count);
  Result<Outcome> add_jobs(const Submit& submit, WallNs tick);

 private:
  Result<> add_dependencies(JobRow& job, const std::set<JobRef>& after);
  Result<Outcome> address(const Submit& submit);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
