// What the leader of a named store does in the background: it keeps the addresses in the catalog current, and
// copies what its state machine has to know from the default store.
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/author.h"
#include "core/module/belongings.h"
#include "core/module/tasks.h"
#include "core/modules/stores/host.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kRevocationsTime = 3 * kSecond;

kv::RangeRequest area_range(module::Area area) {
  const module::Span span = module::Span::prefix(area, {});
  return {.start = span.start, .end = span.end};
}

}  // namespace

rt::Task<Result<>> Replica::keep_up(rt::Cx& cx) {
  damage_ = state_->scrubber().damage();
  if (!leads()) {
    revocations_ = 0;
    co_return Result<>();
  }
  const Result<> watched = watch_outbox();
  Result<> revoked = watched;
  Result<> cordoned = watched;
  if (watched) {
    revoked = co_await inherit_revocations(cx);
    cordoned = co_await inherit_cordons(cx);
  }
  // The next read of the damage may stop this replica, and a group of two needs its vote to replace it.
  const Result<>& read = revoked ? cordoned : revoked;
  if (!read && read.error().code == Code::CORRUPT && serving_ &&
      !ASPEN_MUTANT("stores-upkeep-ignores-damage")) {
    state_->scrubber().note(read.error());
    damage_ = state_->scrubber().damage();
  }
  ASPEN_CO_CHECK(watched);
  const auto is_member = [this](const NodeId& one) { return node_.roster().find(one) != nullptr; };
  if (settled(entry(), node_.roster()) != entry() && std::ranges::all_of(entry().nodes, is_member))
    ASPEN_CO_CHECK(co_await host_.store(cx, entry_));
  co_return read;
}

rt::Task<Result<>> Replica::propose(rt::Cx& cx, kv::Transaction transaction) {
  if (transaction.then.empty()) co_return Result<>();
  const auto done = std::make_shared<rt::Oneshot<Result<Bytes>>>();
  state_->driver().propose(
      kv::encode(kv::Command{.transaction = std::move(transaction), .keyspace = kv::Keyspace::system}),
      [done](Result<Bytes> reply) { done->set(std::move(reply)); }, raft::Driver::Adds::nothing);
  ASPEN_CO_TRY(const Result<Bytes> reply, co_await done->recv(cx));
  ASPEN_CO_CHECK(reply);
  ASPEN_CO_CHECK(kv::decode_write_reply(BytesView(*reply)));
  co_return Result<>();
}

// Only a store that pins pays for the watch.
Result<> Replica::watch_outbox() {
  if (follows_outbox_ || !leads()) return {};
  kv::RangeRequest first = area_range(module::Area::pin_outbox);
  first.limit = 1;
  ASPEN_TRY(const kv::RangeReply rows, state_->machine().range(first, kv::Keyspace::system));
  if (rows.entries.empty() && !rows.more) return {};
  follows_outbox_ = true;
  access_->background().spawn("store outbox", [this](rt::Cx& cx) -> rt::Task<Result<>> {
    const Result<> ended = co_await follow_outbox(cx);
    follows_outbox_ = false;
    if (!ended && !cx.cancelled())
      log(LogLevel::debug, "the pins of {} are put off: {}", title(entry().name), ended.error().to_string());
    co_return Result<>();
  });
  return {};
}

rt::Task<Result<>> Replica::follow_outbox(rt::Cx& cx) {
  while (leads()) {
    module::SystemStore& store = access_->system_store();
    ASPEN_CO_TRY(const uint64_t revision, co_await forward_pins(cx, *host_.ground.context.store,
                                                                host_.catalog, access_->name(), store));
    ASPEN_CO_CHECK(co_await module::await_change(
        cx, store, module::Span::prefix(module::Area::pin_outbox, {}), revision));
  }
  co_return Result<>();
}

void Replica::end_holds(std::vector<BlobPin> holds, uint64_t revision) {
  if (!leads()) return;
  const auto end = [this, holds = std::move(holds), revision](rt::Cx& cx) {
    return stores::end_holds(cx, *host_.ground.context.store, host_.catalog, access_->name(),
                             access_->system_store(), holds, revision);
  };
  access_->background().spawn("store holds", [end](rt::Cx& cx) -> rt::Task<Result<>> {
    (void)co_await module::within(cx, kHoldTime, end);
    co_return Result<>();
  });
}

// A node that is cordoned or drained is so for the daemons of all stores.
rt::Task<Result<>> Replica::inherit_cordons(rt::Cx& cx) {
  constexpr size_t kChangesMax = 64;
  const module::Mirror& wanted = host_.cordons();
  if (wanted.revision() == 0 || !leads()) co_return Result<>();
  const auto is_of_node = [](const Bytes& key) { return key.size() == 1 + NodeId::kSize; };
  ASPEN_CO_TRY(const kv::RangeReply own,
               state_->machine().range(area_range(module::Area::placement), kv::Keyspace::system));
  std::map<Bytes, Bytes> missing;
  for (const auto& [key, record] : wanted.rows()) {
    if (is_of_node(key)) missing[key] = record.value;
  }
  kv::Transaction change;
  for (const kv::KeyRecord& row : own.entries) {
    if (!is_of_node(row.key)) continue;
    const auto found = missing.find(row.key);
    if (found == missing.end()) change.then.push_back({.kind = kv::Op::Kind::erase, .key = row.key});
    if (found != missing.end() && found->second == row.record.value) missing.erase(found);
  }
  for (auto& [key, value] : missing) change.then.push_back({.key = key, .value = std::move(value)});
  change.then.resize(std::min(change.then.size(), kChangesMax));
  co_return co_await propose(cx, std::move(change));
}

// Schedules and hooks stop when the state machine has a row for their author's ticket (module/author.h).
rt::Task<Result<>> Replica::inherit_revocations(rt::Cx& cx) {
  const module::Authors& authors = host_.ground.node.modules().get<module::Authors>();
  const size_t count = authors.revocation_count();
  if (count == revocations_ && cx.now() >= revocations_until_) co_return Result<>();
  for (kv::RangeRequest page = area_range(module::Area::author);;) {
    if (!leads()) co_return Result<>();
    page.limit = 16;
    ASPEN_CO_TRY(const kv::RangeReply rows, state_->machine().range(page, kv::Keyspace::system));
    std::set<Bytes> keys;
    for (const kv::KeyRecord& row : rows.entries) {
      ASPEN_CO_TRY(const auto author, codec::decode<module::AuthorRow>(row.record.value, "author"));
      for (const std::string& ticket : author.tickets) {
        if (!authors.is_revoked({{ticket}})) continue;
        ASPEN_CO_TRY(const kv::GetReply known,
                     state_->machine().get({module::revoked_key(ticket)}, kv::Keyspace::system));
        if (!known.record) keys.insert(module::revoked_key(ticket));
      }
    }
    kv::Transaction change;
    for (const Bytes& key : keys) change.then.push_back({.key = key});
    ASPEN_CO_CHECK(co_await propose(cx, std::move(change)));
    if (!rows.more || rows.entries.empty()) break;
    page.start = rows.entries.back().key + '\0';
    ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  if (std::exchange(revocations_, count) != count) revocations_until_ = cx.after(kRevocationsTime);
  co_return Result<>();
}

}  // namespace aspen::stores
