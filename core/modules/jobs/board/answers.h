// Requests to a workflow, and their answers. None exists before cluster version 7.
//
// A request is a signal with a mark beside its mail, so a worker of an earlier release takes it for a signal.
// The answer replaces that mark. Later answers erase it, once it is old or the job needs the space.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Answers {
 public:
  Answers(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<Outcome> run(const Ask& ask);
  Result<> apply(JobRow& job, const Answer& answer, Entry& entry);

 private:
  Result<> erase_old_answers(JobRow& job);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
