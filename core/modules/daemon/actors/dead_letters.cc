#include "core/modules/daemon/actors/dead_letters.h"

#include <charconv>

#include "core/base/utf8.h"

namespace aspen::daemon {
namespace {

struct LetterName {
  std::string actor;
  Bytes number;

  Bytes key() const { return claim_key(module::Area::actor_letter, actor, number); }
};

Result<LetterName> parse_letter_name(const std::string& name) {
  const size_t mark = name.rfind('#');
  const char* end = name.data() + name.size();
  uint64_t number = 0;
  if (mark == std::string::npos || name.ends_with('#') ||
      std::from_chars(name.data() + mark + 1, end, number).ptr != end) {
    return fail(Code::INVALID_ARGUMENT, "{} names no dead letter; give KIND/ID#NUMBER, as the list has it",
                aspen::quoted(name, module::kNameBytesMax));
  }
  ASPEN_CHECK(module::check_name("actor name", name.substr(0, mark)));
  return LetterName{name.substr(0, mark), actor_key_number(number)};
}

std::unexpected<Error> no_such_letter(const std::string& name) {
  return fail(Code::NOT_FOUND, "the dead letter {:?} does not exist; it may have been retried or discarded",
              name);
}

// Nothing for a row that cannot be read, which must not hide the others.
std::optional<ActorDeadLetter> describe_letter(const kv::KeyRecord& row) {
  Result<DeadLetter> letter = codec::decode<DeadLetter>(row.record.value, "dead letter");
  const size_t mark = row.key.find('\0');
  if (!letter || mark == Bytes::npos || row.key.size() != mark + 1 + sizeof(uint64_t)) return {};
  const std::string actor = row.key.substr(1, mark - 1);
  if (!actor.starts_with(letter->kind + '/') || !module::check_name("actor name", actor)) return {};
  ActorMessage& call = letter->call;
  if (Result<StoppedEffect> stopped = codec::decode<StoppedEffect>(call.data, "effect");
      stopped && call.method == kResumeMethod) {
    call.method = std::move(stopped->method);
    call.data = std::move(stopped->data);
  }
  return ActorDeadLetter{
      .name = fmt::format("{}#{}", actor, parse_actor_key_number(row.key.substr(mark + 1))),
      .kind = letter->kind,
      .id = actor.substr(letter->kind.size() + 1),
      .method = std::move(call.method),
      .params = std::move(call.data),
      .timer = call.effect == ActorEffect::set_timer ? std::move(call.target) : "",
      .sender = std::move(letter->sender),
      .reason = std::move(call.problem),
      .failed_at_ms = call.time / kMillisecond};
}

}  // namespace

rt::Task<Result<std::vector<ActorDeadLetter>>> list_dead_letters(rt::Cx& cx, Services& services,
                                                                 std::string after, std::string kind) {
  const crypto::Membership& who = services.node.identity.membership;
  Bytes first;
  if (!after.empty()) {
    ASPEN_CO_TRY(const LetterName last, parse_letter_name(after));
    first = last.key() + '\0';
  }
  ASPEN_CO_TRY(const std::vector<module::Span> spans,
               listed_spans(who, module::Area::actor_letter, kind, first));
  std::vector<ActorDeadLetter> letters;
  for (const module::Span& span : spans) {
    for (kv::RangeRequest range{span.start, span.end, kPageRows};
         letters.empty() && range.start < range.end;) {
      const Result<kv::RangeReply> page = co_await services.node.store->range(cx, range);
      if (!page && page.error().code == Code::PERMISSION_DENIED) break;  // the leader knows no letters
      if (!page) co_return std::unexpected(page.error());
      range.start = page->more ? page->continuation : range.end;
      for (const kv::KeyRecord& row : page->entries) {
        std::optional<ActorDeadLetter> letter = describe_letter(row);
        if (!letter || (!kind.empty() && letter->kind != kind)) continue;
        if (!check_daemon(who, ActorName::of(letter->kind, letter->id).name)) letter->params.clear();
        letters.push_back(std::move(*letter));
      }
    }
  }
  co_return letters;
}

rt::Task<Result<>> retry_dead_letter(rt::Cx& cx, Services& services, ActorCaller& caller, std::string name) {
  ASPEN_CO_TRY(const LetterName named, parse_letter_name(name));
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, named.actor));
  module::SystemStore& store = *services.node.store;
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {named.key()}));
  if (!got.record) co_return no_such_letter(name);
  ASPEN_CO_TRY(DeadLetter letter, codec::decode<DeadLetter>(got.record->value, "dead letter"));
  const ActorName actor{letter.kind, named.actor};
  // A deletion by an earlier release leaves the letters.
  ASPEN_CO_TRY(const StoredActor stored, co_await read_actor_row(cx, store, actor));
  if (stored.at.life == 0 || stored.at.life > got.record->create_revision)
    co_return fail(Code::NOT_FOUND, "the actor of the dead letter {:?} was deleted; discard the letter",
                   name);
  ActorMessage& failed = letter.call;
  // This node takes the place of a revoked ticket, whose permissions still limit the call.
  for (Principal& one : failed.authors) {
    if (services.authors.is_revoked(one.author)) one.author = {};
  }
  add_author(failed.authors, std::move(letter.writer));
  ActorCall call{.kind = letter.kind,
                 .method = std::move(failed.method),
                 .arguments = std::move(failed.data),
                 .headers = std::move(failed.trace),
                 .authors = std::move(failed.authors)};
  call.claim.emplace(ActorClaim::Kind::letter, named.number,
                     failed.effect == ActorEffect::set_timer ? failed.target : "");
  const ActorCaller::Lookup is_gone = [&](rt::Cx& task) -> rt::Task<Result<std::optional<Bytes>>> {
    ASPEN_CO_TRY(const kv::GetReply again, co_await store.get(task, {named.key()}));
    if (!again.record) co_return no_such_letter(name);
    co_return std::nullopt;
  };
  ASPEN_CO_CHECK(co_await caller.call(cx, actor, std::move(call), &is_gone));
  co_return Result<>();
}

rt::Task<Result<>> discard_dead_letter(rt::Cx& cx, Services& services, std::string name) {
  ASPEN_CO_TRY(const LetterName named, parse_letter_name(name));
  ASPEN_CO_CHECK(check_daemon_or_admin(services.node.identity.membership, named.actor));
  kv::Transaction transaction{.compares = {kv::key_present(named.key())}};
  transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = named.key(), .nested = {}});
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await services.node.store->write(cx, std::move(transaction)));
  if (!reply.succeeded) co_return no_such_letter(name);
  co_return Result<>();
}

rt::Task<Result<std::vector<Bytes>>> dead_letter_keys(rt::Cx& cx, module::SystemStore& store,
                                                      std::string actor) {
  const Bytes start = claim_key(module::Area::actor_letter, actor, {});
  std::vector<Bytes> keys;
  kv::RangeRequest range{.start = start, .end = prefix_end(start), .limit = kPageRows, .keys_only = true};
  while (keys.empty() && range.start < range.end) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store.range(cx, range));
    range.start = page.more ? page.continuation : range.end;
    for (kv::KeyRecord& row : page.entries) keys.push_back(std::move(row.key));
  }
  co_return keys;
}

}  // namespace aspen::daemon
