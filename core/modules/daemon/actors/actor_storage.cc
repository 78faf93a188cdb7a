#include "core/modules/daemon/actors/actor_storage.h"

#include "core/base/codes.h"
#include "core/base/mutant.h"

namespace aspen::daemon {
namespace {

constexpr size_t kAlarmTimeBytes = 8;

Bytes actor_key(const ActorName& actor) {
  return module::system_key(module::Area::actor, actor.name);
}

void change_alarm(kv::Transaction& transaction, kv::Op::Kind change, const ActorName& actor, WallNs due) {
  if (due == kNever) return;
  Bytes key = actor_alarm_prefix(actor.kind, due) + actor.name.substr(actor.kind.size() + 1);
  transaction.then.push_back({.kind = change, .key = std::move(key), .nested = {}});
}

Result<> check_actor_kind(const ActorName& actor, const ActorRow& row) {
  if (row.kind == actor.kind) return {};
  return fail(code::WRONG_KIND, "{} is of the kind {:?}, not {:?}; use another id", actor_label(actor.name),
              row.kind, actor.kind);
}

}  // namespace

Bytes actor_alarm_prefix(const std::string& kind) {
  return module::system_key(module::Area::actor_alarm, kind + '/') + '\0';
}

Bytes actor_alarm_prefix(const std::string& kind, WallNs due) {
  Bytes key = actor_alarm_prefix(kind);
  for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(static_cast<uint64_t>(due) >> shift);
  return key;
}

std::optional<ActorAlarm> parse_actor_alarm(BytesView key) {
  const size_t mark = key.find('\0');
  if (mark == 0 || mark == BytesView::npos || key.size() <= mark + 1 + kAlarmTimeBytes) return {};
  uint64_t due = 0;
  for (const char byte : key.substr(mark + 1, kAlarmTimeBytes))
    due = (due << 8U) | static_cast<uint8_t>(byte);
  std::string name = std::string(key.substr(1, mark - 1)).append(key.substr(mark + 1 + kAlarmTimeBytes));
  if (due > INT64_MAX || !module::check_name("actor name", name)) return {};
  return ActorAlarm{std::move(name), static_cast<WallNs>(due)};
}

Result<StoredActor> parse_actor(const std::string& name, const kv::Record& record) {
  Result<ActorRow> row = codec::decode<ActorRow>(record.value, "stored row");
  if (!row) {
    return fail(Code::CORRUPT, "{} is damaged or was stored by a newer version: {}", actor_label(name),
                row.error().message);
  }
  const ActorRevision at{record.create_revision, record.mod_revision, row->alarm()};
  return StoredActor{std::move(*row), at};
}

rt::Task<Result<StoredActor>> read_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {actor_key(actor)}));
  if (!got.record) co_return StoredActor{.row = {.kind = actor.kind}};
  ASPEN_CO_TRY(StoredActor stored, parse_actor(actor.name, *got.record));
  ASPEN_CO_CHECK(check_actor_kind(actor, stored.row));
  co_return stored;
}

rt::Task<Result<std::optional<ActorRevision>>> verify_actor(rt::Cx& cx, module::SystemStore& store,
                                                            ActorName actor, ActorRevision from) {
  if (ASPEN_MUTANT("actor-reads-unverified")) co_return from;
  const kv::RangeRequest one{.start = actor_key(actor), .end = actor_key(actor) + '\0', .keys_only = true};
  ASPEN_CO_TRY(const kv::RangeReply found, co_await store.range(cx, one));
  if ((found.entries.empty() ? 0 : found.entries[0].record.mod_revision) != from.revision)
    co_return std::nullopt;
  co_return from;
}

rt::Task<Result<std::optional<ActorRevision>>> write_actor(rt::Cx& cx, module::SystemStore& store,
                                                           ActorName actor, ActorRevision from, Bytes row,
                                                           WallNs alarm, kv::Transaction replies) {
  kv::Transaction transaction = std::move(replies);
  if (!ASPEN_MUTANT("actor-writes-unfenced"))
    transaction.compares.push_back(kv::mod_revision_is(actor_key(actor), from.revision));
  transaction.then.push_back({.key = actor_key(actor), .value = std::move(row), .nested = {}});
  if (alarm != from.alarm) {
    change_alarm(transaction, kv::Op::Kind::erase, actor, from.alarm);
    change_alarm(transaction, kv::Op::Kind::put, actor, alarm);
  }
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, std::move(transaction)));
  if (!reply.succeeded) co_return std::nullopt;
  co_return ActorRevision{from.life != 0 ? from.life : reply.revision, reply.revision, alarm};
}

void add_reply(kv::Transaction& transaction, const ActorName& actor, const std::string& record,
               const module::CallRecord& reply) {
  Bytes key = module::call_record_key(actor.name, record);
  if (!ASPEN_MUTANT("run-call-counts-twice")) transaction.compares.push_back(kv::value_is(key, {}));
  transaction.then.push_back({.key = std::move(key), .value = codec::encode(reply), .nested = {}});
}

// Unconditional, so that a busy actor cannot outrun it. A host removes the alarm if that has moved meanwhile.
rt::Task<Result<>> erase_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor) {
  const Result<StoredActor> stored = co_await read_actor(cx, store, actor);
  if (!stored && stored.error().code != Code::CORRUPT) co_return std::unexpected(stored.error());
  if (stored && stored->at.revision == 0)
    co_return fail(Code::NOT_FOUND, "{} does not exist", actor_label(actor.name));
  kv::Transaction transaction;
  transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = actor_key(actor), .nested = {}});
  if (stored) change_alarm(transaction, kv::Op::Kind::erase, actor, stored->at.alarm);
  ASPEN_CO_CHECK(co_await store.write(cx, std::move(transaction)));
  co_return Result<>();
}

rt::Task<Result<>> erase_stray_alarm(rt::Cx& cx, module::SystemStore& store, ActorName actor,
                                     ActorRevision at, WallNs due) {
  kv::Transaction transaction{.compares = {kv::mod_revision_is(actor_key(actor), at.revision)}};
  change_alarm(transaction, kv::Op::Kind::erase, actor, due);
  ASPEN_CO_TRY(const kv::GetReply alarm, co_await store.get(cx, {transaction.then.at(0).key}));
  if (!alarm.record) co_return Result<>();
  ASPEN_CO_CHECK(co_await store.write(cx, std::move(transaction)));
  co_return Result<>();
}

}  // namespace aspen::daemon
