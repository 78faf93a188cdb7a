// Reading and removing actors' dead letters. A letter's name is KIND/ID#NUMBER. The number is a time in
// microseconds, so a name is not used again.
//
// Errors: those of SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/actor_caller.h"

namespace aspen::daemon {

// One page of the letters whose names sort after `after`; empty at the end.
rt::Task<Result<std::vector<ActorDeadLetter>>> list_dead_letters(rt::Cx& cx, Services& services,
                                                                 std::string after, std::string kind);
// Runs the call again; success removes the letter. Errors: NOT_FOUND, and those of a call.
rt::Task<Result<>> retry_dead_letter(rt::Cx& cx, Services& services, ActorCaller& caller, std::string name);
// Errors: NOT_FOUND.
rt::Task<Result<>> discard_dead_letter(rt::Cx& cx, Services& services, std::string name);

// The keys of up to a page of one actor's letters.
rt::Task<Result<std::vector<Bytes>>> dead_letter_keys(rt::Cx& cx, module::SystemStore& store,
                                                      std::string actor);

}  // namespace aspen::daemon
