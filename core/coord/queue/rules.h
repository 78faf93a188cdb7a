// A queue in the state machine.
//
// A taker is a claim that holds items in flight, so they stay invisible for as long as its lease is renewed.
// A waiter is a claim in line. It is not handed items, because a dead waiter would keep them for a whole
// lease and use up their attempts. It gets an offer instead: a number of items is reserved for it for
// kOfferTime.
#pragma once

#include "core/coord/object.h"

namespace aspen::coord {

extern const Rules kQueueRules;

}  // namespace aspen::coord
