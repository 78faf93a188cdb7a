// What an operator does to a kind and its jobs: retry, terminate, pause and configure.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Management {
 public:
  Management(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<Outcome> run(const Retry& retry);
  Result<Outcome> run(const Terminate& terminate);
  Result<Outcome> run(const Pause& pause);
  Result<Outcome> run(const Configure& given);

 private:
  // Empty if nothing prevents the retry.
  Result<std::string> find_obstacle(const JobRow& job);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
