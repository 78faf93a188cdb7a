// Actors in the system keyspace.
//
//   Area::actor        KIND/ID                          ActorRow
//   Area::actor_alarm  KIND/, 0, ActorRow::alarm(), ID  empty
//   Area::actor_call   KIND/ID, 0, the call's id        empty, or module::CallRecord
//
// There is no owner: a write compares the revision of the row that it replaces, which fences every other
// host. So an idle actor costs nothing but its row.
//
// Errors: those of SystemStore; CORRUPT.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/system_store.h"
#include "core/modules/daemon/actors/actor_row.h"

namespace aspen::daemon {

// Which row a host has read or written. The default is no row.
struct ActorRevision {
  uint64_t life = 0;
  uint64_t revision = 0;
  WallNs alarm = kNever;
};

struct StoredActor {
  ActorRow row = {};
  ActorRevision at = {};
};

struct ActorAlarm {
  std::string name;
  WallNs due = 0;
};

Bytes actor_alarm_prefix(const std::string& kind);
Bytes actor_alarm_prefix(const std::string& kind, WallNs due);
std::optional<ActorAlarm> parse_actor_alarm(BytesView key);
Result<StoredActor> parse_actor(const std::string& name, const kv::Record& record);

// Errors: WRONG_KIND if another kind and id make the same name.
rt::Task<Result<StoredActor>> read_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor);
// These two return the row's revision afterwards, or nothing if it was not `from`.
rt::Task<Result<std::optional<ActorRevision>>> verify_actor(rt::Cx& cx, module::SystemStore& store,
                                                            ActorName actor, ActorRevision from);
rt::Task<Result<std::optional<ActorRevision>>> write_actor(rt::Cx& cx, module::SystemStore& store,
                                                           ActorName actor, ActorRevision from, Bytes row,
                                                           WallNs alarm, kv::Transaction replies);
// Makes the transaction answer the record of a workflow's call, and fail unless that is open.
void add_reply(kv::Transaction& transaction, const ActorName& actor, const std::string& record,
               const module::CallRecord& reply);
// Errors: NOT_FOUND.
rt::Task<Result<>> erase_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor);
// Requires: the row `at` has another alarm than `due`.
rt::Task<Result<>> erase_stray_alarm(rt::Cx& cx, module::SystemStore& store, ActorName actor,
                                     ActorRevision at, WallNs due);

}  // namespace aspen::daemon
