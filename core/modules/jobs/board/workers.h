// Workers and their attempts.
//
// A worker is a claim that holds running jobs for as long as its lease is renewed. An idle worker also has a
// waiter, a claim in line. As in a queue, the entry that makes a job ready hands it to the first matching
// waiter with a provisional grant, so a worker that has died keeps it only briefly and costs it no attempt.
#pragma once

#include <map>

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Workers {
 public:
  Workers(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  // Writes the workers that were read.
  Result<> save();
  Result<> open(ClaimId id, const Open& offer);
  // Null if the claim is not a worker's.
  Result<WorkerRow*> find_worker(ClaimId id);
  Result<std::optional<JobRow>> find_running(Receipt receipt);
  Result<> abandon(const Claim& claim);
  Result<Outcome> run(const Take& take);
  Result<Outcome> run(const Withdraw& withdraw);
  Result<> serve_waiters();
  Result<> revoke(const JobRow& job);
  Result<> end_attempt(JobRow& job);
  Result<Outcome> run(const Report& report);
  Result<Outcome> run(const Record& record);
  Result<Outcome> run(const Finish& finish);

 private:
  Result<> remove_waiter(ClaimId id, bool releases);
  Result<> release_handed(const Claim& claim);
  Lane* best_lane(const WorkerRow& worker);
  Result<Outcome> deliver(const Take& take, WorkerRow& worker);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
  std::map<ClaimId, WorkerRow> workers_;
};

}  // namespace aspen::coord::board
