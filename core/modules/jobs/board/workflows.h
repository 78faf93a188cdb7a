// A workflow's signals, waits, pauses and new runs. None of it exists before cluster version 4.
//
// A workflow that waits or is paused is a delayed job, which is what clients of earlier releases see.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Workflows {
 public:
  Workflows(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<> post(JobRow& job, const std::string& mailbox, Mail mail);
  Result<Outcome> run(const Signal& signal);
  Result<Outcome> run(const Receive& receive);
  Result<> suspend(JobRow& job, const Finish& finish, const Awaiting& awaiting);
  Result<> suspend(JobRow& job, const Finish& finish, const Diverged& diverged);
  Result<> suspend(JobRow& job, const Finish& finish, const Continued& continued);
  Result<> suspend(JobRow& job, const Finish& finish, const Parked& parked);

 private:
  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
