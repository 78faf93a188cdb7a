#include "core/kv/index_undo.h"

#include "core/base/mutant.h"
#include "core/kv/index_numbers.h"

namespace aspen::kv {
namespace {

constexpr uint32_t kUndoGeneration = 1;

}  // namespace

void IndexUndo::add(store::Batch& batch, const IndexEntry& entry) const {
  batch.put(layout::index_entry_key(kUndoGeneration, index_.id, index_entry(entry.value, entry.key)), {});
  const Record& record = entry.record;
  batch.add(layout::record_row(
      layout::record_key(kUndoGeneration, entry.key),
      {record.value, record.create_revision, record.mod_revision, record.version, record.lease}));
}

Result<> IndexUndo::note(const ChangeSet& changes, const IndexScanRequest& rest) {
  const IndexScanRequest stored = as_stored(rest, index_);
  store::Batch batch;
  for (const Event& event : changes.events) {
    if (!event.previous || event.previous->mod_revision > revision_) continue;
    IndexEntry entry{.key = event.key, .record = *event.previous};
    if (rest.keys_only) entry.record.value.clear();
    for (Bytes& value : extractor_.extract(event.previous->value)) {
      entry.value = std::move(value);
      if (scan_covers(index_, stored, index_entry(entry.value, entry.key))) add(batch, entry);
      if (bytes_ + batch.size_bytes() > kBytesMax)
        return fail(Code::LIMIT_EXCEEDED, "over {} bytes of its unread entries have changed", kBytesMax);
    }
  }
  bytes_ += batch.size_bytes();
  upto_ = changes.revision;
  return replaced_->write(std::move(batch), store::Sync::no);
}

Result<std::vector<IndexEntry>> IndexUndo::read(const store::Reader& rows, IndexScanRequest& request,
                                                IndexScanReply& page) const {
  ASPEN_TRY(IndexScanReply part, scan_index_by_value(rows, kUndoGeneration, index_, request, SIZE_MAX));
  if (part.more) {
    page.more = true;
    (request.reverse ? request.start : request.end) = page.continuation = std::move(part.continuation);
  }
  return std::move(part.entries);
}

Result<IndexScanReply> IndexUndo::apply(IndexScanRequest request, IndexScanReply page) const {
  page.revision = revision_;
  std::erase_if(page.entries,
                [this](const IndexEntry& entry) { return entry.record.mod_revision > revision_; });
  request = as_stored(std::move(request), index_);
  if (page.more) (request.reverse ? request.start : request.end) = page.continuation;
  ASPEN_TRY(const std::vector<IndexEntry> replaced, read(*replaced_, request, page));
  if (replaced.empty() || ASPEN_MUTANT("kv-index-undo-loses-replaced")) return page;
  // Scanning both together gives the order and the limits of a member's page.
  store::Batch batch;
  for (const IndexEntry& entry : page.entries) add(batch, entry);
  for (const IndexEntry& entry : replaced) add(batch, entry);
  const std::unique_ptr<store::Store> both = store::open_memory();
  ASPEN_CHECK(both->write(std::move(batch), store::Sync::no));
  ASPEN_TRY(page.entries, read(*both, request, page));
  return page;
}

}  // namespace aspen::kv
