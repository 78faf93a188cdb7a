#include "core/replicas/catalog.h"

#include <ranges>

#include "core/base/reason.h"

namespace aspen::replicas {
namespace {

Error explained(const Error& error) {
  if (error.code != Code::PERMISSION_DENIED || !mention_of(Reason::unknown_area, error.message)) return error;
  return {Code::UNSUPPORTED, Applied::NO, "this needs cluster version 4; upgrade all members"};
}

}  // namespace

Catalog::Catalog(const module::Context& context, module::Area area, Decode decode,
                 std::function<void()> on_change)
    : context_(context),
      area_(area),
      decode_(decode),
      mirror_(*context.store, module::Span::prefix(area, {}),
              {true, std::bind_front(&Catalog::on_row, this), std::move(on_change)}) {}

void Catalog::follow(rt::Region& region) {
  if (!std::exchange(follows_, true)) region.spawn("catalog", [this](rt::Cx& cx) { return mirror_.run(cx); });
}

Result<std::optional<Entry>> Catalog::take(const std::string& name, const kv::Record* row,
                                           uint64_t revision) {
  std::optional<Entry> entry;
  if (row != nullptr && !name.empty()) {
    ASPEN_TRY(entry, decode_(row->value, context_.identity.network));
    entry->revision = row->mod_revision;
    entry->row = row->value;
  }
  if (on_entry) on_entry(name, entry ? &*entry : nullptr, revision);
  return entry;
}

void Catalog::on_row(const Bytes& name, const kv::Record* row) {
  entries_.erase(name);
  if (auto entry = take(name, row, revision()).value_or(std::nullopt)) entries_[name] = *std::move(entry);
}

rt::Task<Result<std::optional<Entry>>> Catalog::find(rt::Cx& cx, std::string name) {
  const Result<kv::GetReply> reply = co_await context_.store->get(cx, {key_of(name)});
  if (!reply) co_return std::unexpected(explained(reply.error()));
  co_return take(name, reply->record ? &*reply->record : nullptr, reply->revision);
}

rt::Task<Result<std::vector<Entry>>> Catalog::list(rt::Cx& cx, bool stale) {
  const Result<> read = co_await mirror_.refresh(cx, stale);
  if (!read && explained(read.error()).code != Code::UNSUPPORTED) co_return std::unexpected(read.error());
  const auto all = std::views::values(entries_);
  co_return std::vector(all.begin(), all.end());
}

rt::Task<Result<std::optional<Entry>>> Catalog::replace(rt::Cx& cx, std::string name, uint64_t revision,
                                                        Bytes row, std::vector<kv::Op> also) {
  also.push_back({.key = key_of(name), .value = row});
  kv::Transaction change{.compares = {kv::mod_revision_is(key_of(name), revision)}, .then = std::move(also)};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(change)));
  if (ASPEN_BUGGIFY("replicas-catalog-reply-lost"))
    co_return fail(Code::CONNECTION_LOST, "the reply was lost");
  if (!reply.succeeded) co_return co_await find(cx, name);
  const kv::Record stored{.value = std::move(row), .mod_revision = reply.revision};
  co_return take(name, &stored, reply.revision);
}

}  // namespace aspen::replicas
