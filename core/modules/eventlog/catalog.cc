#include "core/modules/eventlog/catalog.h"

namespace aspen::eventlog {
namespace {

// They are large, and a transaction may replace only so many bytes.
constexpr uint32_t kFoldRowsPerErase = 16;

Bytes key_of(const std::string& name) {
  return module::system_key(module::Area::event_log, name);
}

Result<> add_row(Rows& rows, const kv::Record& record) {
  ASPEN_TRY(Entry entry, codec::decode<Entry>(record.value, "catalog entry of a log"));
  rows.rows.push_back({std::move(entry), record.mod_revision});
  return {};
}

}  // namespace

rt::Task<Result<Rows>> Catalog::find(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(const kv::GetReply reply, co_await store_.get(cx, {key_of(name)}));
  Rows found{{}, reply.revision};
  if (reply.record) ASPEN_CO_CHECK(add_row(found, *reply.record));
  co_return found;
}

rt::Task<Result<Rows>> Catalog::page(rt::Cx& cx, std::string after, bool stale,
                                     std::function<bool(std::string_view name)> wanted) {
  Rows found;
  for (kv::RangeRequest rest{.start = key_of(after), .end = all_logs().end, .limit = 4 * kListPage};;) {
    ASPEN_CO_TRY(kv::RangeReply some,
                 co_await (stale ? store_.range_local(cx, rest) : store_.range(cx, rest)));
    found.revision = some.revision;
    for (const kv::KeyRecord& one : some.entries) {
      if (found.rows.size() < kListPage && wanted(BytesView(one.key).substr(1)))
        ASPEN_CO_CHECK(add_row(found, one.record));
    }
    if (!some.more || found.rows.size() == kListPage) co_return found;
    rest.start = std::move(some.continuation);
  }
}

rt::Task<Result<Rows>> Catalog::replace(rt::Cx& cx, uint64_t revision, Entry entry) {
  const Bytes key = key_of(entry.name);
  kv::Transaction change{.compares = {kv::mod_revision_is(key, revision)},
                         .then = {{.key = key, .value = codec::encode(entry)}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(change)));
  Rows after{{}, reply.revision};
  if (reply.succeeded) {
    after.rows.push_back({std::move(entry), reply.revision});
  } else if (reply.current) {
    ASPEN_CO_CHECK(add_row(after, reply.current->record));
  }
  co_return after;
}

rt::Task<Result<>> Catalog::erase(rt::Cx& cx, std::string name, uint64_t id) {
  const Bytes prefix = module::system_key(module::Area::fold, name) + '\0';
  const kv::RangeRequest folds{
      .start = prefix, .end = prefix_end(prefix), .limit = kFoldRowsPerErase, .keys_only = true};
  for (;;) {
    ASPEN_CO_TRY(const Rows found, co_await find(cx, name));
    if (found.rows.empty() || found.rows[0].entry.id() != id) co_return Result<>();
    ASPEN_CO_TRY(const kv::RangeReply some, co_await store_.range(cx, folds));
    kv::Transaction change{.compares = {kv::mod_revision_is(key_of(name), found.rows[0].revision)}};
    for (const kv::KeyRecord& one : some.entries)
      change.then.push_back({.kind = kv::Op::Kind::erase, .key = one.key});
    if (!some.more) change.then.push_back({.kind = kv::Op::Kind::erase, .key = key_of(name)});
    // A leader of an earlier release refuses the area, in which there is nothing then.
    const Result<kv::GetReply> size = co_await store_.get(cx, {size_key(name)});
    if (!size && size.error().code != Code::PERMISSION_DENIED) co_return std::unexpected(size.error());
    if (size) change.then.push_back({.kind = kv::Op::Kind::erase, .key = size_key(name)});
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(change)));
    if (reply.succeeded && !some.more) co_return Result<>();
  }
}

}  // namespace aspen::eventlog
