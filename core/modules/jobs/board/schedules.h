// Schedules. The entry that submits a tick's job also sets the next tick, so no failover can repeat one.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Schedules {
 public:
  Schedules(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  Result<Outcome> run(const SetSchedule& plan);
  Result<Outcome> run(const SetSerialSchedule& serial);
  Result<Outcome> run(const SetScheduleWithRights& confined);
  Result<Outcome> run(const RemoveSchedule& remove);
  Result<> fire_schedule(const std::string& name);
  Result<> erase_schedules();

 private:
  Result<> set_tick(ScheduleRow& schedule, WallNs time);
  Result<bool> would_overlap(const ScheduleRow& schedule);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
