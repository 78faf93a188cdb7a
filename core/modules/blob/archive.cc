#include "core/modules/blob/archive.h"

#include "core/base/mutant.h"
#include "core/modules/blob/objects.h"
#include "core/modules/blob/reader.h"

namespace aspen::blob {
namespace {

// The inner result fails if the blob cannot be read.
rt::Task<Result<Result<>>> save_blob(rt::Cx& cx, Parts& parts, const Entry& entry, Result<Layout> layout,
                                     module::Backup& backup) {
  if (!layout) co_return Result<Result<>>(std::in_place, std::unexpected(layout.error()));
  if (entry.size == 0) ASPEN_CO_CHECK(co_await backup.write(cx, codec::encode(Saved{entry.digest})));
  Reader reader(parts, read_through_members(parts, entry), *layout, true);
  for (size_t number = 0; number < layout->chunks(); ++number) {
    const auto fetch =
        backup.stale() ? &Reader::chunk : &Reader::insist;  // insist() needs a quorum after a failure
    const Result<Chunk> chunk = co_await (reader.*fetch)(cx, number, SIZE_MAX);
    if (!chunk) co_return Result<Result<>>(std::in_place, std::unexpected(chunk.error()));
    const Saved saved{entry.digest, entry.size, layout->offset(number), **chunk};
    ASPEN_CO_CHECK(co_await backup.write(cx, codec::encode(saved)));
  }
  co_return Result<Result<>>(std::in_place);
}

class BlobReferences final : public module::References {
 public:
  Result<> row(BytesView key, BytesView value, WallNs time) override {
    if (key.starts_with(static_cast<char>(module::Area::blob_index))) indexes_[Bytes(key.substr(1))] = value;
    if (!key.starts_with(static_cast<char>(module::Area::blob))) return {};
    ASPEN_TRY(const Entry entry, decode_entry(value));
    if (entry.replicas > 0 || !entry.object.empty()) rows_.emplace_back(value);
    if (entry.replicas > 0 && !entry.collectable(time, 0)) missing_.insert(entry.digest);
    return {};
  }

  Result<> record(BytesView bytes) override {
    ASPEN_TRY(const Saved saved, codec::decode<Saved>(bytes, "blob in a backup"));
    if (saved.offset + saved.data.size() == saved.size) missing_.erase(saved.digest);
    return {};
  }

  std::vector<module::Omission> missing() const override {
    std::vector<module::Omission> all;
    all.reserve(missing_.size());
    for (const std::string& digest : missing_) all.push_back({"blob", digest});
    return all;
  }

  // A blob may have moved outside since the backup's moment.
  bool wants(const Entry& entry, const module::Backup& backup) const {
    return entry.replicas > 0 ||
           (!entry.object.empty() && (!backup.links_outside() || missing_.contains(entry.digest)));
  }
  const std::vector<Bytes>& rows() const { return rows_; }
  Result<Layout> layout(const Entry& entry) const {
    Layout layout = entry.layout(indexes_.contains(entry.digest) ? indexes_.at(entry.digest) : Bytes());
    if (layout.index.size() != layout.index_bytes()) return no_such_blob(entry.digest);
    return layout;
  }

 private:
  std::vector<Bytes> rows_;  // of the blobs that members hold
  std::map<std::string, Bytes> indexes_;
  std::set<std::string> missing_;
};

// The backup's own catalog decides, because a member without a quorum serves an older one.
rt::Task<Result<>> save_stale_blobs(rt::Cx& cx, Parts& parts, module::Backup& backup) {
  const auto& listed = dynamic_cast<const BlobReferences&>(backup.references());
  for (const Bytes& row : listed.rows()) {
    ASPEN_CO_TRY(const Entry entry, decode_entry(row));
    if (!listed.wants(entry, backup)) continue;
    ASPEN_CO_TRY(const Result<> saved, co_await save_blob(cx, parts, entry, listed.layout(entry), backup));
    if (saved) continue;
    // With a quorum, it may have moved since.
    const auto now =
        (co_await parts.catalog.find(cx, entry.digest, Catalog::From::replica)).value_or(std::nullopt);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (now && (now->holders != entry.holders || now->coding != entry.coding)) {
      ASPEN_CO_TRY(const Result<> again, co_await save_blob(cx, parts, *now, listed.layout(entry), backup));
      if (again) continue;
    }
    backup.omit({"blob", entry.digest, saved.error().message});
  }
  co_return cx.checkpoint();
}

}  // namespace

std::unique_ptr<module::References> make_blob_references() {
  return std::make_unique<BlobReferences>();
}

rt::Task<Result<>> save_blobs(rt::Cx& cx, Parts& parts, module::Backup& backup) {
  if (backup.stale() && !ASPEN_MUTANT("backup-only-applied-blobs"))
    co_return co_await save_stale_blobs(cx, parts, backup);
  // A member's own replica is at least as new as the state that it has just copied.
  const bool has_replica =
      parts.context.disk->has_home() && !parts.context.peers.is_data_member(parts.self());
  const auto from = has_replica ? Catalog::From::replica : Catalog::From::quorum;
  Page page;
  do {
    Result<Page> next = co_await parts.catalog.page(cx, page.next, from);
    if (!next && next.error().code == Code::UNSUPPORTED) break;  // the cluster is too old to have blobs
    ASPEN_CO_TRY(page, std::move(next));
    for (const Entry& entry : page.entries) {
      if (!dynamic_cast<const BlobReferences&>(backup.references()).wants(entry, backup)) continue;
      const Result<Layout> layout = co_await parts.catalog.layout(cx, entry);
      ASPEN_CO_TRY(const Result<> saved, co_await save_blob(cx, parts, entry, layout, backup));
      ASPEN_CO_CHECK(cx.checkpoint());
      if (saved) continue;
      ASPEN_CO_TRY(const auto now, co_await parts.catalog.find(cx, entry.digest, Catalog::From::quorum));
      if (!now || now->collectable(parts.wall_now(), 0)) continue;
      co_return fail(saved.error().code, "{} (a stale backup leaves the blob out)", saved.error().message);
    }
  } while (!page.next.empty());
  co_return Result<>();
}

rt::Task<Result<>> restore_blobs(rt::Cx& cx, Parts& parts, const module::BackupSource& source) {
  ASPEN_CO_CHECK(co_await parts.files.load(cx));
  std::optional<Files::Draft> draft;
  for (;;) {
    ASPEN_CO_TRY(const Bytes record, co_await source(cx));
    if (record.empty()) co_return Result<>();
    ASPEN_CO_TRY(const Saved saved, codec::decode<Saved>(record, "blob in a backup"));
    // A blob that could not be read to its end is dropped here.
    if (saved.offset == 0) draft.emplace(parts.files, std::max<size_t>(saved.data.size(), 1));
    if (!draft || draft->size() != saved.offset)
      co_return fail(Code::CORRUPT, "the backup lacks a part of a blob; use another copy of the backup");
    if (!saved.data.empty()) ASPEN_CO_CHECK(co_await draft->append(cx, saved.data));
    if (draft->size() < saved.size) continue;
    const Layout layout = draft->finish();
    if (layout.digest != saved.digest)
      co_return fail(Code::CORRUPT, "a blob in the backup does not match its digest; use another copy");
    ASPEN_CO_TRY(const auto lock, co_await parts.files.lock(cx, layout.digest));
    ASPEN_CO_CHECK(co_await draft->install(cx, layout));
    draft.reset();
  }
}

}  // namespace aspen::blob
