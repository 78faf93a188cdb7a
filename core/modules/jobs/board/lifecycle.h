// A job's status, with its timer and its place in a lane.
//
//   submit --> blocked --> delayed --> ready --> running --> succeeded, failed or cancelled --> deleted
//                             ^                     |
//                             '--back-off or sleep--'
//
// A workflow that would fail or be cancelled first runs again, to compensate its steps.
//
// Invariants: only the holder of a job's token changes it while it runs; an ended job changes its status
// only by a Retry, and a succeeded one never.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

// The error of a job whose dependency has that status.
std::string dependency_error(const std::string& dependency, Status status);

class Lifecycle {
 public:
  Lifecycle(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  void set_status(JobRow& job, Status status);
  Result<> set_timer(JobRow& job, WallNs time);
  Result<> leave_lane(JobRow& job);
  Result<> enqueue(JobRow& job, WallNs not_before);
  Result<> fail_attempt(JobRow& job, const std::string& error, bool retries, bool backs_off,
                        BytesView trace = {});
  // Ends the job as cancelled or failed, unless it has steps to compensate first.
  Result<> give_up(JobRow& job);
  Result<> end(JobRow& job, Status status);
  Result<> notify_dependents(JobRow& job);
  Result<> on_dependency_ended(uint64_t id, const std::string& dependency, Status status);
  Result<Outcome> run(const Cancel& request);
  // Requires: it has not ended, and is not about to.
  Result<> cancel(JobRow& job);
  Result<> fire(uint64_t id);

 private:
  // The lane in which the job waits for a worker. It may add one.
  Result<Lane*> ready_lane(const JobRow& job);
  // Enqueues a job whose delay or dependencies are over, unless it has not run yet and its author is revoked.
  Result<> resume(JobRow& job);
  // Returns whether the run pauses instead of compensating.
  Result<bool> pause_after_loss(JobRow& job, const std::string& error);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
