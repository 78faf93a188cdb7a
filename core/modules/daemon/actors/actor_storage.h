// Actors in the system keyspace.
//
//   Area::actor        KIND/ID                          ActorRow
//   Area::actor        KIND/ID, 0, ...                  see actor_archive.h
//   Area::actor_alarm  KIND/, 0, ActorRow::alarm(), ID  empty
//
// call_claims.h has the other areas.
//
// There is no owner: a write compares the revision of the row that it replaces, which fences every other
// host. So an idle actor costs nothing but its row.
//
// Errors: those of SystemStore; CORRUPT.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/modules/daemon/actors/call_claims.h"

namespace aspen::daemon {

// All that is stored or sent of actors outside a frame.
using ActorValue = std::variant<ActorRow, ActorWaits, ActorOffer, ActorHeader, ArchivedSession, DeadLetter,
                                KeyedReply, StoppedEffect>;

// Which row a host has read or written. The default is no row.
struct ActorRevision {
  uint64_t life = 0;
  uint64_t revision = 0;
  WallNs alarm = kNever;
};

struct StoredActor {
  ActorRow row = {};
  ActorRevision at = {};
  size_t bytes = 0;  // of the stored row
  ActorArchive archive = {};
  uint64_t read_revision = 0;  // of the store; 0 without a row
};

struct ActorAlarm {
  std::string name;
  WallNs due = 0;
};

Bytes actor_key(const ActorName& actor);
Bytes actor_alarm_prefix(const std::string& kind);
Bytes actor_alarm_prefix(const std::string& kind, WallNs due);
std::optional<ActorAlarm> parse_actor_alarm(BytesView key);
Result<StoredActor> parse_actor(const std::string& name, const kv::Record& record);

void move_alarm(kv::Transaction& transaction, const ActorName& actor, WallNs from, WallNs to);
// A transaction that fails if the row or the header has changed since it was read.
kv::Transaction unless_changed(const ActorName& actor, const StoredActor& stored);
// The parts of an area that `who` may list, of one kind or of all, from the key `first` on.
Result<std::vector<module::Span>> listed_spans(const crypto::Membership& who, module::Area area,
                                               const std::string& kind, const Bytes& first);

// Whether the cluster version allows archives and claims. The caller has `admin`, or `daemon` on `name`.
rt::Task<Result<bool>> supports_claims(rt::Cx& cx, module::SystemStore& store, std::string name);

// With its archive, and without. Errors: WRONG_KIND if another kind and id make the same name.
rt::Task<Result<StoredActor>> read_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor);
rt::Task<Result<StoredActor>> read_actor_row(rt::Cx& cx, module::SystemStore& store, ActorName actor);
// These two return the row's revision afterwards, or nothing if it was not `from`.
rt::Task<Result<std::optional<ActorRevision>>> verify_actor(rt::Cx& cx, module::SystemStore& store,
                                                            ActorName actor, ActorRevision from);
rt::Task<Result<std::optional<ActorRevision>>> write_actor(rt::Cx& cx, module::SystemStore& store,
                                                           ActorName actor, ActorRevision from, Bytes row,
                                                           WallNs alarm, kv::Transaction others);
// Requires: the row `at` has another alarm than `due`.
rt::Task<Result<>> erase_stray_alarm(rt::Cx& cx, module::SystemStore& store, ActorName actor,
                                     ActorRevision at, WallNs due);

}  // namespace aspen::daemon
