// Ranges of the records in a store, or in one with changes that are not written yet.
#pragma once

#include "core/kv/history.h"
#include "core/kv/layout.h"
#include "core/kv/read.h"
#include "core/store/store.h"

namespace aspen::kv {

// A page of a range, read in steps: what has to be passed over for it may be much. It is of the state in
// which it began, and must not outlive its store.
class RangePage {
 public:
  // Requires: nothing of the revision asked for is compacted. `revision` is for the reply.
  RangePage(const store::Reader& rows, layout::Generation generation, RangeRequest request,
            const Patience& patience, uint64_t revision = 0);
  // The reply, or nothing yet.
  Result<std::optional<RangeReply>> step();
  // Instead of step(): the reply in its wire form, without an allocation per entry.
  Result<std::optional<Bytes>> step_encoded();
  // All steps at once.
  Result<RangeReply> finish();

 private:
  // Gives the next entries to `add`. Returns whether the page is complete.
  template <typename Add>
  Result<bool> fill(Add add);

  RangeRequest request_;
  RecordsAt records_;
  RangeReply reply_;
  wire::Writer encoded_;  // the entries of step_encoded()
  size_t count_ = 0;
  Bytes last_key_;
  size_t bytes_ = 0;
};

// A page in one go. The reply's revision is left to the caller.
Result<RangeReply> read_range(const store::Reader& rows, layout::Generation generation,
                              const RangeRequest& request);

// Calls `each` for the records from `start` to before `end` (empty: no end), in order, while it returns true.
// The rows must not change meanwhile. Errors: those of the store and of `each`.
template <typename Each>
Result<> for_each_record(const store::Reader& rows, layout::Generation generation, BytesView start,
                         BytesView end, Each each) {
  const Bytes prefix = layout::records_prefix(generation);
  const Bytes last = end.empty() ? prefix_end(prefix) : Bytes(prefix).append(end);
  std::unique_ptr<store::Iterator> it = rows.iterate_range(Bytes(prefix).append(start), last);
  for (it->seek(Bytes(prefix).append(start)); it->valid() && it->key() < last; it->next()) {
    ASPEN_TRY(RecordView record, layout::decode_record(it->value()));
    ASPEN_TRY(bool on, each(it->key().substr(layout::kRecordsPrefixBytes), record));
    if (!on) return {};
  }
  return it->status();
}

// The same with each record's layout::RecordHead. It reads no large value.
template <typename Each>
Result<> for_each_head(const store::Reader& rows, layout::Generation generation, BytesView start,
                       BytesView end, Each each) {
  const Bytes prefix = layout::records_prefix(generation);
  const Bytes last = end.empty() ? prefix_end(prefix) : Bytes(prefix).append(end);
  std::unique_ptr<store::Iterator> it = rows.iterate_range(Bytes(prefix).append(start), last);
  it->skip_values();
  for (it->seek(Bytes(prefix).append(start)); it->valid() && it->key() < last; it->next()) {
    ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(it->value()));
    ASPEN_TRY(const bool on, each(it->key().substr(layout::kRecordsPrefixBytes), head));
    if (!on) return {};
  }
  return it->status();
}

}  // namespace aspen::kv
