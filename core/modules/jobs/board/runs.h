// The logs of ordered runs, and the effects of their entries. None of it exists before cluster version 5.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Runs {
 public:
  Runs(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<> append(JobRow& job, RunRow& run, const Advance& advance, EntriesRow& row);
  Result<Outcome> run(const Advance& advance);
  Result<Outcome> run(const Accuse& accuse);

 private:
  // An error is a refusal.
  Result<std::optional<Error>> check_advance(const JobRow& job, const Advance& advance);
  Result<> apply(JobRow& job, const SendSignal& signal, Entry& entry);
  Result<> apply(JobRow& job, const TakeMail& take, Entry& entry);
  Result<> apply(JobRow& job, const OpenCall& call, Entry& entry);
  Result<> apply(JobRow& job, const CloseCall& call, Entry& entry);
  Result<> apply(JobRow& job, const Publish& publish, Entry& entry);
  Result<> apply(JobRow& job, const CloseSignals& close, Entry& entry);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
