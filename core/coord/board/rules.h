// A job kind in the state machine. core/jobs is its client.
#pragma once

#include "core/coord/object.h"

namespace aspen::coord {

extern const Rules kJobBoardRules;

}  // namespace aspen::coord
