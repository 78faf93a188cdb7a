#include "core/modules/daemon/actors/actor_storage.h"

#include "core/base/codes.h"
#include "core/base/mutant.h"

namespace aspen::daemon {
namespace {

constexpr size_t kAlarmTimeBytes = 8;

void change_alarm(kv::Transaction& transaction, kv::Op::Kind change, const ActorName& actor, WallNs due) {
  if (due == kNever) return;
  Bytes key = actor_alarm_prefix(actor.kind, due) + actor.name.substr(actor.kind.size() + 1);
  transaction.then.push_back({.kind = change, .key = std::move(key), .nested = {}});
}

std::unexpected<Error> damaged_actor(const std::string& name, const Error& why) {
  return fail(Code::CORRUPT, "{} is damaged or was stored by a newer version: {}", actor_label(name),
              why.message);
}

Result<> check_actor_kind(const ActorName& actor, const ActorRow& row) {
  if (row.kind == actor.kind) return {};
  return fail(code::WRONG_KIND, "{} is of the kind {:?}, not {:?}; use another id", actor_label(actor.name),
              row.kind, actor.kind);
}

}  // namespace

Bytes actor_key(const ActorName& actor) {
  return module::system_key(module::Area::actor, actor.name);
}

Bytes actor_alarm_prefix(const std::string& kind) {
  return module::system_key(module::Area::actor_alarm, kind + '/') + '\0';
}

Bytes actor_alarm_prefix(const std::string& kind, WallNs due) {
  return actor_alarm_prefix(kind) + actor_key_number(static_cast<uint64_t>(due));
}

std::optional<ActorAlarm> parse_actor_alarm(BytesView key) {
  const size_t mark = key.find('\0');
  if (mark == 0 || mark == BytesView::npos || key.size() <= mark + 1 + kAlarmTimeBytes) return {};
  const uint64_t due = parse_actor_key_number(key.substr(mark + 1, kAlarmTimeBytes));
  std::string name = std::string(key.substr(1, mark - 1)).append(key.substr(mark + 1 + kAlarmTimeBytes));
  if (due > INT64_MAX || !module::check_name("actor name", name)) return {};
  return ActorAlarm{std::move(name), static_cast<WallNs>(due)};
}

Result<StoredActor> parse_actor(const std::string& name, const kv::Record& record) {
  Result<ActorRow> row = codec::decode<ActorRow>(record.value, "stored row");
  if (!row) return damaged_actor(name, row.error());
  const ActorRevision at{record.create_revision, record.mod_revision, row->alarm()};
  return StoredActor{std::move(*row), at, record.value.size()};
}

void move_alarm(kv::Transaction& transaction, const ActorName& actor, WallNs from, WallNs to) {
  if (from == to) return;
  change_alarm(transaction, kv::Op::Kind::erase, actor, from);
  change_alarm(transaction, kv::Op::Kind::put, actor, to);
}

kv::Transaction unless_changed(const ActorName& actor, const StoredActor& stored) {
  const Bytes key = actor_key(actor);
  return {
      .compares = {kv::mod_revision_is(key, stored.at.revision),
                   kv::mod_revision_is(key + Bytes(kActorHeaderSuffix), stored.archive.header_revision())}};
}

Result<std::vector<module::Span>> listed_spans(const crypto::Membership& who, module::Area area,
                                               const std::string& kind, const Bytes& first) {
  ASPEN_TRY(const std::vector<Bytes> prefixes, module::listed_prefixes(who, crypto::Permission::daemon));
  const module::Span wanted = module::Span::prefix(area, kind.empty() ? Bytes() : kind + '/');
  std::vector<module::Span> spans;
  for (const Bytes& prefix : prefixes) {
    const module::Span allowed = module::Span::prefix(area, prefix);
    spans.push_back({std::max({allowed.start, wanted.start, first}), std::min(allowed.end, wanted.end)});
  }
  return spans;
}

// The store checks a transaction's cluster version before its comparisons, which here cannot both hold. A
// leader of an earlier release denies the area.
rt::Task<Result<bool>> supports_claims(rt::Cx& cx, module::SystemStore& store, std::string name) {
  const Bytes unused = claim_key(module::Area::actor_mark, name, {});
  kv::Transaction probe{.compares = {kv::key_absent(unused), kv::key_present(unused)}};
  probe.then.push_back({.key = unused, .nested = {}});
  const Result<kv::WriteReply> reply = co_await store.write(cx, std::move(probe));
  if (reply) co_return true;
  if (reply.error().code == Code::UNSUPPORTED || reply.error().code == Code::PERMISSION_DENIED)
    co_return false;
  co_return std::unexpected(Error(reply.error().code, Applied::NO, reply.error().message));
}

rt::Task<Result<StoredActor>> read_actor(rt::Cx& cx, module::SystemStore& store, ActorName actor) {
  const Bytes key = actor_key(actor);
  StoredActor stored{.row = {.kind = actor.kind}};
  for (kv::RangeRequest range{.start = key, .end = key + '\1'}; range.start < range.end;) {
    Result<kv::RangeReply> read = co_await store.range(cx, range);
    if (!read && read.error().code == Code::COMPACTED && range.revision != 0) {
      stored = {.row = {.kind = actor.kind}};
      range = {.start = key, .end = key + '\1'};
      continue;
    }
    ASPEN_CO_TRY(const kv::RangeReply page, std::move(read));
    range.start = page.more ? page.continuation : range.end;
    if (range.revision == 0) range.revision = page.revision;
    for (const kv::KeyRecord& entry : page.entries) {
      if (entry.key == key) {
        ASPEN_CO_TRY(stored, parse_actor(actor.name, entry.record));
        stored.read_revision = range.revision;
      } else if (const Result<> added = stored.archive.add(entry.key.substr(key.size()), entry.record);
                 !added) {
        co_return damaged_actor(actor.name, added.error());
      }
    }
  }
  ASPEN_CO_CHECK(check_actor_kind(actor, stored.row));
  stored.archive.merge_into(stored.row);
  co_return stored;
}

rt::Task<Result<StoredActor>> read_actor_row(rt::Cx& cx, module::SystemStore& store, ActorName actor) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {actor_key(actor)}));
  if (!got.record) co_return StoredActor{.row = {.kind = actor.kind}};
  ASPEN_CO_TRY(StoredActor stored, parse_actor(actor.name, *got.record));
  stored.read_revision = got.revision;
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
                                                           WallNs alarm, kv::Transaction others) {
  kv::Transaction transaction = std::move(others);
  if (!ASPEN_MUTANT("actor-writes-unfenced"))
    transaction.compares.push_back(kv::mod_revision_is(actor_key(actor), from.revision));
  transaction.then.push_back({.key = actor_key(actor), .value = std::move(row), .nested = {}});
  move_alarm(transaction, actor, from.alarm, alarm);
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, std::move(transaction)));
  if (!reply.succeeded) co_return std::nullopt;
  co_return ActorRevision{from.life != 0 ? from.life : reply.revision, reply.revision, alarm};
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
