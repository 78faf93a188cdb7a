// The jobs that workflows start. A child has its parent as a dependent.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Children {
 public:
  Children(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<Outcome> run(const Spawn& spawn);
  Result<> apply(JobRow& job, const RejoinChild& rejoin, Entry& entry);
  Result<> on_child_ended(uint64_t id, const std::string& child_id, const JobRow& child);
  // Some of an ended job's children. Returns whether none was left.
  Result<bool> cancel_children(JobRow& job);
  // These may write their result to the entry.
  Result<> apply(JobRow& job, const StartChild& child, Entry& entry);
  Result<> apply(JobRow& job, const CancelChild& cancel, Entry& entry);

 private:
  // Its outcome has the child's id as first_id.
  Result<Outcome> add_child(JobRow& job, const StartChild& child);
  // Makes `child`, an unfinished job of `board`, one that the job waits for.
  Result<> adopt_child(JobRow& job, Board& board, JobRow child);
  Result<> collect_child(JobRow& job, const std::string& child, Mail outcome);
  Result<> post_outcome(JobRow& job, const std::string& child, Mail outcome);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
