#include "core/modules/admin/objects.h"

#include <fmt/ranges.h>

#include "core/base/utf8.h"
#include "core/module/mirror.h"
#include "core/module/object_name.h"
#include "core/module/steps/step.h"

namespace aspen::admin {
namespace {

// One word, for the command line.
std::string kind_word(coord::Kind kind) {
  std::string word = coord::to_string(kind);
  std::ranges::replace(word, ' ', '-');
  return word;
}

Result<coord::Kind> parse_object_kind(const std::string& word) {
  std::vector<std::string> words;
  for (uint64_t number = coord::kKindBounds.min; number <= coord::kKindBounds.max; ++number) {
    const auto kind = static_cast<coord::Kind>(number);
    if (words.emplace_back(kind_word(kind)) == word) return kind;
  }
  return fail(Code::INVALID_ARGUMENT, "{} is no kind of object; use one of {}", aspen::quoted(word, 32),
              fmt::join(words, ", "));
}

std::string stored_name(bool is_job_kind, const std::string& name) {
  return std::string(is_job_kind ? module::kJobKindMark : "") + name;
}

// Returns whether the step's reply has data.
rt::Task<Result<bool>> send_step(rt::Cx& cx, module::SystemStore& store, coord::Step step) {
  kv::Transaction transaction;
  transaction.then.push_back(coord::to_op(step));
  ASPEN_CO_TRY(const kv::WriteReply written, co_await store.write(cx, std::move(transaction)));
  if (written.results.empty() || !written.results.front().record)
    co_return fail(Code::PROTOCOL, "a step has no reply");
  ASPEN_CO_TRY(const auto reply,
               codec::decode<coord::StepReply>(written.results.front().record->value, "step reply"));
  co_return !reply.data.empty();
}

// Claims are stored by lease, so this reads those of all objects. Waiters go first, or they would be granted.
rt::Task<Result<>> drop_claims(rt::Cx& cx, module::SystemStore& store, coord::Kind kind, std::string name) {
  const module::Span all = module::Span::prefix(module::Area::coord_lease, {});
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await module::read_span(cx, store, all));
  for (const bool waiting : {true, false}) {
    for (const kv::KeyRecord& row : rows.entries) {
      ASPEN_CO_TRY(const auto claim, codec::decode<coord::Claim>(row.record.value, "claim"));
      if (claim.waiting != waiting || row.key != coord::claim_key(claim.id, name)) continue;
      ASPEN_CO_CHECK(co_await send_step(cx, store, {kind, name, {}, claim.id, coord::Step::Action::drop}));
    }
  }
  co_return Result<>();
}

// The erase comes first: it needs the newer cluster version, and a lost worker would start its jobs again.
rt::Task<Result<>> erase_with_claims(rt::Cx& cx, module::SystemStore& store, coord::Step erase,
                                     bool has_claims) {
  for (bool done = false; !done;) {
    ASPEN_CO_TRY(done, co_await send_step(cx, store, erase));
    if (done && std::exchange(has_claims, false)) {
      ASPEN_CO_CHECK(co_await drop_claims(cx, store, erase.kind, erase.name));
      done = false;
    }
  }
  co_return Result<>();
}

}  // namespace

rt::Task<Result<std::vector<ObjectInfo>>> list_objects(rt::Cx& cx, const module::Context& context,
                                                       std::string prefix, std::string after_kind,
                                                       std::string after_name) {
  ASPEN_CO_CHECK(context.identity.membership.require(crypto::Permission::admin, {}));
  Bytes from =
      coord::header_key(stored_name(after_kind == kind_word(coord::Kind::job_board), after_name)) + '\0';
  std::vector<ObjectInfo> objects;
  for (const bool job_kinds : {true, false}) {
    const Bytes first = coord::header_key(stored_name(job_kinds, prefix));
    kv::RangeRequest rest{std::max(first, from), prefix_end(first), kObjectsPerPage};
    while (objects.empty() && rest.start < rest.end) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await context.store->range(cx, rest));
      for (const kv::KeyRecord& row : page.entries) {
        ASPEN_CO_TRY(const auto header, codec::decode<coord::Header>(row.record.value, "object"));
        objects.push_back({kind_word(header.kind),
                           Bytes(module::ObjectName(BytesView(row.key).substr(1)).name), header.bytes,
                           header.claims});
      }
      rest.start = page.more ? page.continuation : rest.end;
    }
    from = std::max(from, prefix_end(coord::header_key(module::kJobKindMark)));
  }
  co_return objects;
}

rt::Task<Result<>> erase_object(rt::Cx& cx, const module::Context& context, std::string kind,
                                std::string name) {
  ASPEN_CO_CHECK(context.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const coord::Kind wanted, parse_object_kind(kind));
  ASPEN_CO_CHECK(module::check_name("name", name));
  name = stored_name(wanted == coord::Kind::job_board, name);
  const Bytes key = coord::header_key(name);
  ASPEN_CO_TRY(const kv::RangeReply found, co_await context.store->range(cx, {key, key + '\0'}));
  if (found.entries.empty()) {
    co_return fail(Code::NOT_FOUND, "there is no {}; `aspen object list` shows the objects",
                   coord::describe(wanted, name));
  }
  ASPEN_CO_TRY(const auto header, codec::decode<coord::Header>(found.entries.front().record.value, "object"));
  const coord::Step erase{.kind = wanted, .name = name, .action = coord::Step::Action::erase};
  Result<> erased = co_await erase_with_claims(cx, *context.store, erase, header.claims > 0);
  if (!erased && erased.error().code != code::WRONG_KIND) erased.error().applied = Applied::MAYBE;
  co_return erased;
}

}  // namespace aspen::admin
