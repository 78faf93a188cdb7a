// Changes of an actor that need no host: deleting it, also at its expiry, and replacing its state.
//
// Errors: those of SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/actor_caller.h"

namespace aspen::daemon {

// Erases the actor unless it has changed since it was read. With a `horizon`, it leaves a tombstone.
kv::Transaction actor_erasure(const ActorName& actor, const StoredActor& stored,
                              std::optional<WallNs> horizon, WallNs now);

// Whether a use that was recorded at `used` is too long ago. A later one may not have been recorded.
inline bool has_idled(WallNs used, DurationNs idle_expiry, WallNs now) {
  return used <= now - idle_expiry - (idle_expiry / kActorExpirySteps);
}
enum class Expiry : uint8_t { kept, erased, changed };
// Erases the actor if it is doomed, or has been idle for long enough without timers, outputs or dead letters.
rt::Task<Result<Expiry>> expire_actor(rt::Cx& cx, Services& services, const ActorName& actor,
                                      const StoredActor& stored, DurationNs idle_expiry);

// Stores the actor as a use of it, unless it has changed since it was read.
rt::Task<Result<bool>> rewrite_actor(rt::Cx& cx, Services& services, ActorName actor, StoredActor stored,
                                     DurationNs idle_expiry);

// Erases its dead letters too. `has_claims`: see supports_claims(). Errors: NOT_FOUND.
rt::Task<Result<>> erase_actor(rt::Cx& cx, Services& services, ActorName actor, bool has_claims);
// Errors: NOT_FOUND, CORRUPT.
rt::Task<Result<>> replace_actor_state(rt::Cx& cx, Services& services, ActorName actor, Bytes state,
                                       ActorStateOptions options);

}  // namespace aspen::daemon
