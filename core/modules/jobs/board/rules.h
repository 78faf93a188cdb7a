// A job kind in the state machine. core/modules/jobs is its client.
#pragma once

#include "core/module/steps/object.h"

namespace aspen::coord {

extern const Rules kJobBoardRules;

// Whether the step only records successes and asks for more, while no job of its kind is ready or blocked.
bool is_idle_worker_step(const Step& step, const Header& header);

}  // namespace aspen::coord
