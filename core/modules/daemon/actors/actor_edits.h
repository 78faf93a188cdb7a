// Changes of an actor that need no host: deleting it, and replacing its state.
//
// Errors: those of SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/actor_caller.h"

namespace aspen::daemon {

// Erases the actor unless it has changed since it was read. With a `horizon`, it leaves a tombstone.
kv::Transaction actor_erasure(const ActorName& actor, const StoredActor& stored,
                              std::optional<WallNs> horizon, WallNs now);
// The horizon that refuses every call that the actor has run.
WallNs final_horizon(const ActorRow& row);
// When a call last left a receipt; 0: never.
WallNs last_receipt_time(const ActorRow& row);

// Erases its dead letters too. `has_claims`: see supports_claims(). Errors: NOT_FOUND.
rt::Task<Result<>> erase_actor(rt::Cx& cx, Services& services, ActorName actor, bool has_claims);
// Errors: NOT_FOUND, CORRUPT.
rt::Task<Result<>> replace_actor_state(rt::Cx& cx, Services& services, ActorName actor, Bytes state,
                                       ActorStateOptions options);

}  // namespace aspen::daemon
