#include "core/modules/daemon/actors/actor_edits.h"

#include "core/base/mutant.h"
#include "core/modules/daemon/actors/dead_letters.h"
#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {
namespace {

// Hosts of earlier releases go on writing a doomed actor. After so many attempts its deletion compares
// nothing, and the margin covers the stamps of the calls that count meanwhile.
constexpr int kFencedErasures = 6;
constexpr DurationNs kErasureMargin = 60 * kSecond;

void add_erase(kv::Transaction& transaction, Bytes key) {
  transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = std::move(key), .nested = {}});
}

rt::Task<Result<>> erase_dead_letters(rt::Cx& cx, module::SystemStore& store, std::string actor) {
  for (;;) {
    ASPEN_CO_TRY(std::vector<Bytes> keys, co_await dead_letter_keys(cx, store, actor));
    if (keys.empty()) co_return Result<>();
    const bool is_last = keys.size() < kPageRows;
    kv::Transaction transaction;
    for (Bytes& key : keys) add_erase(transaction, std::move(key));
    ASPEN_CO_CHECK(co_await store.write(cx, std::move(transaction)));
    if (is_last) co_return Result<>();
  }
}

// It refuses every call that the actor has run.
WallNs final_horizon(const ActorRow& row) {
  WallNs horizon = std::max<WallNs>(row.horizon, 1);
  for (const ActorSession& session : row.sessions) horizon = std::max(horizon, session.stamp);
  return horizon;
}

// No later write of the sender will.
void erase_marks(kv::Transaction& transaction, const crypto::Membership& who, const ActorName& actor,
                 const StoredActor& stored) {
  std::set<std::string> receivers;
  for (const ActorMessage& output : stored.row.outputs) {
    if (output.effect == ActorEffect::tell && check_daemon_or_admin(who, output.destination()))
      receivers.insert(output.destination());
  }
  const Bytes session = actor_key_number(output_session(actor.name, stored.at.life));
  for (const std::string& receiver : receivers)
    add_erase(transaction, claim_key(module::Area::actor_mark, receiver, session));
}

// Fails the host's writes, so that a busy actor cannot outrun its deletion.
kv::Transaction doom(const ActorName& actor, const StoredActor& stored, WallNs now) {
  const ActorHeader header{.horizon = final_horizon(stored.row), .time = now, .doomed = true};
  kv::Transaction transaction{.compares = {{.target = kv::Compare::Target::create_revision,
                                            .key = actor_key(actor),
                                            .number = stored.at.life}}};
  transaction.then.push_back(
      {.key = actor_key(actor) + Bytes(kActorHeaderSuffix), .value = codec::encode(header), .nested = {}});
  return transaction;
}

// `stored` is empty for a row that cannot be read.
rt::Task<Result<>> erase_life(rt::Cx& cx, Services& services, ActorName actor, StoredActor stored,
                              bool has_claims) {
  module::SystemStore& store = *services.node.store;
  const uint64_t life = stored.at.life;
  for (int attempt = 0; stored.at.life == life; ++attempt) {
    const bool fenced = has_claims && life != 0 && attempt < kFencedErasures;
    const WallNs now = std::max<WallNs>(cx.env().wall_now(), 0);
    std::optional<WallNs> horizon;
    if (has_claims) horizon = std::max(final_horizon(stored.row), fenced ? 0 : now + kErasureMargin);
    kv::Transaction transaction = actor_erasure(actor, stored, horizon, now);
    if (!fenced) transaction.compares.clear();  // a host removes the alarm if that has moved
    if (has_claims) erase_marks(transaction, services.node.identity.membership, actor, stored);
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, std::move(transaction)));
    if (reply.succeeded) break;
    if (attempt == 0) ASPEN_CO_CHECK(co_await store.write(cx, doom(actor, stored, now)));
    ASPEN_CO_TRY(stored, co_await read_actor(cx, store, actor));
  }
  co_return Result<>();
}

}  // namespace

kv::Transaction actor_erasure(const ActorName& actor, const StoredActor& stored,
                              std::optional<WallNs> horizon, WallNs now) {
  const Bytes key = actor_key(actor);
  kv::Transaction transaction = unless_changed(actor, stored);
  add_erase(transaction, key);
  transaction.then.push_back(
      {.kind = kv::Op::Kind::erase_range, .range = {.start = key + '\0', .end = key + '\1'}, .nested = {}});
  move_alarm(transaction, actor, stored.at.alarm, kNever);
  if (horizon && !ASPEN_MUTANT("actor-leaves-no-tombstone")) {
    transaction.then.push_back({.key = key + Bytes(kActorHeaderSuffix),
                                .value = codec::encode(ActorHeader{.horizon = *horizon, .time = now}),
                                .nested = {}});
  }
  return transaction;
}

rt::Task<Result<Expiry>> expire_actor(rt::Cx& cx, Services& services, const ActorName& actor,
                                      const StoredActor& stored, DurationNs idle_expiry) {
  module::SystemStore& store = *services.node.store;
  const std::optional<ActorHeader>& header = stored.archive.header();
  const WallNs now = std::max<WallNs>(cx.env().wall_now(), 0);
  if (stored.at.revision == 0 || !header) co_return Expiry::kept;
  if (!header->doomed) {
    WallNs used = header->time;
    for (const ActorSession& session : stored.row.sessions) used = std::max(used, session.time);
    if (idle_expiry == 0 || !header->expires || stored.at.alarm != kNever ||
        !has_idled(used, idle_expiry, now))
      co_return Expiry::kept;
    ASPEN_CO_TRY(const std::vector<Bytes> letters, co_await dead_letter_keys(cx, store, actor.name));
    if (!letters.empty()) co_return Expiry::kept;
  }
  kv::Transaction transaction = actor_erasure(actor, stored, final_horizon(stored.row), now);
  erase_marks(transaction, services.node.identity.membership, actor, stored);
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, std::move(transaction)));
  co_return reply.succeeded ? Expiry::erased : Expiry::changed;
}

rt::Task<Result<>> erase_actor(rt::Cx& cx, Services& services, ActorName actor, bool has_claims) {
  Result<StoredActor> read = co_await read_actor(cx, *services.node.store, actor);
  if (!read && read.error().code != Code::CORRUPT) co_return std::unexpected(read.error());
  if (read && read->at.revision == 0)
    co_return fail(Code::NOT_FOUND, "{} does not exist", actor_label(actor.name));
  // The letters go first, because later ones may be those of its successor.
  if (has_claims) ASPEN_CO_CHECK(co_await erase_dead_letters(cx, *services.node.store, actor.name));
  Result<> erased =
      co_await erase_life(cx, services, actor, std::move(read).value_or(StoredActor{}), has_claims);
  if (!erased && has_claims) erased.error().applied = Applied::MAYBE;
  co_return erased;
}

rt::Task<Result<bool>> rewrite_actor(rt::Cx& cx, Services& services, ActorName actor, StoredActor stored,
                                     DurationNs idle_expiry) {
  const WallNs now = std::max<WallNs>(cx.env().wall_now(), 0);
  const Principal self = rights_of(services.node.identity.membership);
  ActorRow& row = stored.row;
  row.adopt(self);
  row.sign(self);
  row.trim(now);
  kv::Transaction changes = unless_changed(actor, stored);
  // Before cluster version 5 there is no header, and none may be written.
  const bool may_grow = idle_expiry != 0 || stored.archive.header();
  Bytes encoded = stored.archive.pack(row, actor_key(actor), {may_grow, idle_expiry, now}, changes);
  ASPEN_CO_TRY(const std::optional<ActorRevision> written,
               co_await write_actor(cx, *services.node.store, actor, stored.at, std::move(encoded),
                                    row.alarm(), std::move(changes)));
  co_return written.has_value();
}

rt::Task<Result<>> replace_actor_state(rt::Cx& cx, Services& services, ActorName actor, Bytes state,
                                       ActorStateOptions options) {
  module::SystemStore& store = *services.node.store;
  for (rt::Backoff backoff = kRetries;;) {
    ASPEN_CO_TRY(StoredActor stored, co_await read_actor(cx, store, actor));
    ActorRow& row = stored.row;
    if (!row.state || stored.archive.header().value_or(ActorHeader{}).doomed)
      co_return fail(Code::NOT_FOUND, "{} does not exist; its first call creates it",
                     actor_label(actor.name));
    row.state = state;
    if (options.sets_version) row.version = options.version;
    // Without an expiry here, the idle time begins again when a host sees the actor.
    ASPEN_CO_TRY(const bool written, co_await rewrite_actor(cx, services, actor, std::move(stored), 0));
    if (written) co_return Result<>();
    if (const Result<> waited = co_await cx.sleep(backoff.next()); !waited) {
      co_return fail(waited.error().code, "{} is unchanged, because calls keep writing it; stop them first",
                     actor_label(actor.name));
    }
  }
}

}  // namespace aspen::daemon
