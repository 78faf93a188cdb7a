#include "core/modules/stores/catalog.h"

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/replicas/host.h"

namespace aspen::stores {
namespace {

module::Span all_stores() {
  return module::Span::prefix(module::Area::store, {});
}

Result<Row> decode_row(const kv::Record& record) {
  ASPEN_TRY(Entry entry, codec::decode<Entry>(record.value, "catalog entry of a store"));
  return Row{std::move(entry), record.mod_revision};
}

// Every ticket may read the catalog, so only a leader that does not know it refuses.
Error catalog_error(const Error& error) {
  if (error.code != Code::PERMISSION_DENIED || !error.message.contains("area")) return error;
  return {Code::UNSUPPORTED, Applied::NO, "named stores need cluster version 4; upgrade all members"};
}

}  // namespace

std::string title(std::string_view name) {
  return "store " + aspen::quoted(name, kStoreNameBytesMax);
}

Result<> check_store_name(std::string_view name) {
  if (name.size() <= kStoreNameBytesMax) return module::check_name("store name", name);
  return fail(Code::LIMIT_EXCEEDED, "the store name is {} bytes; at most {}", name.size(),
              kStoreNameBytesMax);
}

Catalog::Catalog(const module::Context& context, std::function<void()> on_change)
    : store_(*context.store),
      mirror_(store_, all_stores(),
              {.local = true,
               .on_row =
                   [this](const Bytes& name, const kv::Record* record) {
                     rows_.erase(name);
                     if (record == nullptr || name.empty()) return;
                     if (Result<Row> row = decode_row(*record)) rows_.emplace(name, *std::move(row));
                   },
               .on_revision = std::move(on_change)}) {}

void Catalog::follow(rt::Region& region) {
  if (!std::exchange(follows_, true))
    region.spawn("store catalog", [this](rt::Cx& cx) { return mirror_.run(cx); });
}

rt::Task<Result<std::optional<Row>>> Catalog::find(rt::Cx& cx, std::string name) {
  const Result<kv::GetReply> reply = co_await store_.get(cx, {entry_key(name)});
  if (!reply) co_return std::unexpected(catalog_error(reply.error()));
  if (!reply->record) co_return std::optional<Row>();
  ASPEN_CO_TRY(Row row, decode_row(*reply->record));
  co_return std::optional(std::move(row));
}

rt::Task<Result<std::optional<Row>>> Catalog::find_founded(rt::Cx& cx, std::string name, NodeId network) {
  for (const TimeNs until = cx.after(5 * kSecond);;) {
    ASPEN_CO_TRY(std::optional<Row> row, co_await find(cx, name));
    if (!row || row->entry.network == network || cx.now() >= until) co_return row;
    ASPEN_CO_CHECK(co_await cx.sleep(20 * kMillisecond));
  }
}

rt::Task<Result<std::vector<Row>>> Catalog::list(rt::Cx& cx) {
  const Result<kv::RangeReply> all = co_await module::read_span(cx, store_, all_stores());
  std::vector<Row> rows;
  if (!all && catalog_error(all.error()).code == Code::UNSUPPORTED) co_return rows;
  ASPEN_CO_CHECK(all);
  for (const kv::KeyRecord& one : all->entries) {
    if (one.key == entry_key({})) continue;
    ASPEN_CO_TRY(rows.emplace_back(), decode_row(one.record));
  }
  co_return rows;
}

rt::Task<Result<bool>> Catalog::replace(rt::Cx& cx, uint64_t revision, Entry entry,
                                        const raft::Config& members) {
  const Bytes key = entry_key(entry.name);
  kv::Transaction change{.compares = {kv::mod_revision_is(key, revision)},
                         .then = {{.key = key, .value = codec::encode(settled(std::move(entry), members))}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(change)));
  co_return reply.succeeded;
}

Entry settled(Entry entry, const raft::Config& members) {
  std::erase_if(entry.may_found, [&](const NodeId& node) { return !entry.places_on(node); });
  entry.addresses.clear();
  for (const NodeId& node : entry.nodes) {
    const raft::Member* member = members.find(node);
    entry.addresses.push_back(member != nullptr ? member->address : "");
  }
  return entry;
}

Entry founded(Entry entry, const NodeId& network, std::vector<NodeId> nodes, const raft::Config& members) {
  entry.network = network;
  entry.founders = replicas::encode_founders(nodes, members);
  entry.may_found = {nodes.begin(), nodes.end()};
  entry.nodes = std::move(nodes);
  return settled(std::move(entry), members);
}

}  // namespace aspen::stores
