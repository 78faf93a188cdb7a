// Takes pages of an index scan back to an earlier revision.
//
// Index entries have no history, but records do. The index at revision R consists of today's entries whose
// records are no newer than R, and the entries of the records that were replaced or erased since. The reader
// collects the latter from a watch into a small index in memory. Members keep nothing for the scan, so it
// survives a change of leader.
//
//   IndexUndo undo(index, extractor, revision);
//   while (undo.upto() < page.revision) undo.note(next changes of index.prefix, request);
//   page = undo.apply(request, page);
//
// Thread safety: none.
#pragma once

#include "core/kv/change.h"
#include "core/kv/index_read.h"

namespace aspen::kv {

class IndexUndo {
 public:
  static constexpr size_t kBytesMax = 64u << 20;

  IndexUndo(Index index, Extractor extractor, uint64_t revision)
      : index_(std::move(index)), extractor_(std::move(extractor)), revision_(revision), upto_(revision) {}

  // All changes up to this revision were noted.
  uint64_t upto() const { return upto_; }
  // Keeps what the `rest` of the scan needs. Requires: the events have their previous records.
  // Errors: LIMIT_EXCEEDED over kBytesMax.
  Result<> note(const ChangeSet& changes, const IndexScanRequest& rest);
  // `page` answers `request`. The result may be empty although there is more. Requires: upto() >=
  // page.revision.
  Result<IndexScanReply> apply(IndexScanRequest request, IndexScanReply page) const;

 private:
  // Reads a page, and narrows `request` and `page` to the part that it covers.
  Result<std::vector<IndexEntry>> read(const store::Reader& rows, IndexScanRequest& request,
                                       IndexScanReply& page) const;
  void add(store::Batch& batch, const IndexEntry& entry) const;

  const Index index_;
  const Extractor extractor_;
  const uint64_t revision_;
  uint64_t upto_;
  const std::unique_ptr<store::Store> replaced_ = store::open_memory();
  size_t bytes_ = 0;
};

}  // namespace aspen::kv
