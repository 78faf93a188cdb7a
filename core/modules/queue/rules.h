// A queue in the state machine.
//
// A taker is a claim that holds items in flight, so they stay invisible for as long as its lease is renewed.
// A waiter is a claim in line. The entry that makes items ready hands them to the first waiter's taker. That
// grant is provisional, so a waiter that has died keeps the items only briefly and costs them no attempt.
#pragma once

#include "core/module/steps/object.h"

namespace aspen::coord {

extern const Rules kQueueRules;

namespace queue {
extern const Mending kMending;
}

}  // namespace aspen::coord
