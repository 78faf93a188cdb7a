// The drills in which a member's disk or clock is at fault (docs/concepts/sick-members.md).
#pragma once

#include "core/lab/liveness/stage.h"

namespace aspen::lab::liveness {

void slow_a_disk(Stage& stage);
void hang_a_disk(Stage& stage);
void slow_all_disks(Stage& stage);
void set_one_clock_wrong(Stage& stage);
void step_most_clocks(Stage& stage);
void restart_one_alone(Stage& stage);

}  // namespace aspen::lab::liveness
