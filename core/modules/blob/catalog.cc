#include "core/modules/blob/catalog.h"

#include "core/base/model_event.h"
#include "core/rt/timeout.h"

namespace aspen::blob {
namespace {

struct StoredEntry {
  static constexpr uint64_t kKind = Entry::kKind;
  Entry entry;
  static void fields(auto& self, auto& field) {
    Entry::fields(self.entry, field);
    field("links", self.entry.links, {.count = kLinksMax});
    field("coding", self.entry.coding);
  }
};

struct MovedEntry {
  static constexpr uint64_t kKind = 36;
  Entry entry;
  static void fields(auto& self, auto& field) {
    Entry::fields(self.entry, field);
    field("object", self.entry.object, {.max = kLocationBytesMax, .text = true});
    field("links", self.entry.links, {.count = kLinksMax});
  }
};

}  // namespace

Bytes index_key(std::string_view digest) {
  return module::system_key(module::Area::blob_index, digest);
}

Bytes entry_key(std::string_view digest) {
  return module::system_key(module::Area::blob, digest);
}

Result<Entry> decode_entry(BytesView row) {
  using Row = std::variant<StoredEntry, MovedEntry>;
  ASPEN_TRY(Row stored, codec::decode<Row>(row, "blob entry"));
  Entry entry = std::visit([](auto& one) { return std::move(one.entry); }, stored);
  ASPEN_CHECK(parse_digest(entry.digest));
  if (entry.coding && !entry.coding->valid())
    return fail(Code::PROTOCOL, "blob {} has an invalid code", entry.digest);
  if (std::holds_alternative<MovedEntry>(stored) && entry.object.empty())
    return fail(Code::PROTOCOL, "blob {} names no object", entry.digest);
  return entry;
}

Bytes encode_entry(Entry entry) {
  if (!entry.object.empty()) return codec::encode(MovedEntry{std::move(entry)});
  if (entry.coding) entry.spell_links();
  return codec::encode(StoredEntry{std::move(entry)});
}

uint32_t entry_version(const kv::Op& put) {
  const Result<Entry> entry = decode_entry(put.value);
  if (entry && !entry->object.empty()) return kv::kClusterVersionRestores;
  return entry && entry->links ? kv::kClusterVersionTeams : 0;
}

void charge_entry(BytesView /*key*/, BytesView row, std::vector<kv::Charge>& charges) {
  const Entry entry = decode_entry(row).value_or(Entry{});
  const auto add = [&](std::vector<Bytes> names, uint64_t bytes, uint64_t objects) {
    charges.push_back({std::move(names), kv::UseKind::blobs, bytes, objects, kv::Refusal::at_limit});
  };
  std::vector<Bytes> names;
  for (const Pin& pin : entry.pins) {
    names.push_back(pin.name);
    add({pin.name}, pin.name.size() + kv::kRowOverheadBytes, 0);
  }
  add(names, kOverheadBytes + entry.layout().index_bytes(), 1);
  // Another team's put of a linked blob must not depend on the quotas of those who linked it.
  // The member that receives the bytes has checked the quotas of their pin.
  const kv::Refusal refusal = entry.location.empty() ? kv::Refusal::at_limit : kv::Refusal::never;
  if (entry.replicas > 0) charges.push_back({std::move(names), kv::UseKind::blobs, entry.size, 0, refusal});
}

rt::Task<Result<kv::RangeReply>> Catalog::range(rt::Cx& cx, kv::RangeRequest request, From from) {
  co_return co_await rt::timeout(cx, kStoreTime, [&](rt::Cx& task) {
    return from == From::quorum ? store_.range(task, request) : store_.range_local(task, request);
  });
}

rt::Task<Result<std::optional<kv::Record>>> Catalog::row(rt::Cx& cx, Bytes key, From from) {
  ASPEN_CO_TRY(kv::RangeReply reply, co_await range(cx, {.start = key, .end = key + '\0'}, from));
  if (reply.entries.empty()) co_return std::nullopt;
  co_return std::move(reply.entries.front().record);
}

rt::Task<Result<std::optional<Entry>>> Catalog::find(rt::Cx& cx, std::string digest, From from) {
  ASPEN_CO_TRY(const auto found, co_await row(cx, entry_key(digest), from));
  if (!found) co_return std::nullopt;
  co_return decode_entry(found->value);
}

rt::Task<Result<Layout>> Catalog::layout(rt::Cx& cx, const Entry& entry) {
  if (entry.layout().index_bytes() == 0) co_return entry.layout();
  for (const From from : {From::replica, From::quorum}) {
    ASPEN_CO_TRY(auto found, co_await row(cx, index_key(entry.digest), from));
    if (found && found->value.size() == entry.layout().index_bytes())
      co_return entry.layout(std::move(found->value));
  }
  co_return no_such_blob(entry.digest);
}

rt::Task<Result<Page>> Catalog::page(rt::Cx& cx, std::string after, From from) {
  const kv::RangeRequest request{
      .start = entry_key(after + '\0'), .end = entry_key("\xff"), .limit = page_entries_max()};
  ASPEN_CO_TRY(const kv::RangeReply reply, co_await range(cx, request, from));
  Page page;
  for (const kv::KeyRecord& one : reply.entries) {
    ASPEN_CO_TRY(page.entries.emplace_back(), decode_entry(one.record.value));
  }
  if (reply.more && !page.entries.empty()) page.next = page.entries.back().digest;
  co_return page;
}

rt::Task<Result<>> Catalog::require_codes(rt::Cx& cx) {
  if (has_codes_) co_return Result<>();
  // The leader checks the version of both branches, and this comparison never holds.
  Entry entry{.digest = std::string(kDigestSize, '0')};
  entry.spell_links();
  const Bytes key = entry_key(entry.digest);
  kv::Transaction probe{.compares = {kv::mod_revision_is(key, 1)}};
  probe.then = {{.key = key, .value = encode_entry(entry), .nested = {}}};
  const auto write = [&](rt::Cx& task) { return store_.write(task, std::move(probe)); };
  ASPEN_CO_CHECK(co_await rt::timeout(cx, kStoreTime, write));
  has_codes_ = true;
  co_return Result<>();
}

rt::Task<Result<Entry>> Catalog::update(rt::Cx& cx, std::string digest, Edit edit, const Layout* fresh) {
  const Bytes key = entry_key(digest);
  ASPEN_CO_TRY(std::optional<kv::Record> current, co_await row(cx, key, From::quorum));
  for (;;) {
    if (!current && fresh == nullptr) co_return no_such_blob(digest);
    Entry entry{.digest = digest};
    kv::Transaction change{.compares = {kv::mod_revision_is(key, current ? current->mod_revision : 0)}};
    if (current) {
      ASPEN_CO_TRY(entry, decode_entry(current->value));
    } else {
      entry.size = fresh->size;
      entry.chunk_bytes = fresh->chunk_bytes;
      if (!fresh->index.empty())
        change.then = {{.key = index_key(digest), .value = fresh->index, .nested = {}}};
    }
    ASPEN_MODEL_EVENT("blob {} read {}", digest, change.compares[0].number);
    ASPEN_CO_TRY(const bool keep, edit(entry));
    if (keep) {
      ASPEN_TEST_ASSERT(decode_entry(encode_entry(entry)));
      ASPEN_TEST_ASSERT(entry.object.empty() || (entry.replicas == 0 && !entry.coding));
      ASPEN_TEST_ASSERT(!entry.coding || entry.coding->count(entry.nodes()) == entry.coding->nodes().size());
      change.then.push_back({.key = key, .value = encode_entry(entry), .nested = {}});
    } else {
      change.then = {{.kind = kv::Op::Kind::erase, .key = key, .nested = {}},
                     {.kind = kv::Op::Kind::erase, .key = index_key(digest), .nested = {}}};
    }
    const auto write = [&](rt::Cx& task) { return store_.write(task, std::move(change)); };
    ASPEN_CO_TRY(kv::WriteReply reply, co_await rt::timeout(cx, kStoreTime, write));
    if (ASPEN_BUGGIFY("blob-catalog-reply-lost"))
      co_return std::unexpected(Error(Code::UNAVAILABLE, Applied::MAYBE, "the reply was lost"));
    if (reply.succeeded) co_return entry;
    current = reply.current ? std::optional(std::move(reply.current->record)) : std::nullopt;
  }
}

}  // namespace aspen::blob
