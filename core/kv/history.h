// What the store held at earlier revisions.
//
// A record that is superseded or erased goes into the history with the revision that did so. So the state at
// R is every current record put at R or before, and every one in the history that was put at R or before and
// ended after R.
#pragma once

#include "core/kv/layout.h"
#include "core/kv/read.h"
#include "core/store/store.h"

namespace aspen::kv {

// COMPACTED, for who asks for a revision before the oldest that is kept.
Error compacted_error(uint64_t revision, uint64_t oldest);

// Requires: nothing of the revision is compacted.
Result<std::optional<Record>> record_at(const store::Reader& rows, layout::Generation generation,
                                        BytesView key, uint64_t revision);
// The record that was put at exactly this revision. Errors: CORRUPT when it is neither there nor in the
// history.
Result<Record> record_put_at(const store::Reader& rows, layout::Generation generation, BytesView key,
                             uint64_t revision);

// What may be passed over at a time.
struct Patience {
  size_t keys_max = SIZE_MAX;   // that are newer or have a history; and limits::kRangeReadBytesMax of them
  size_t marks_max = SIZE_MAX;  // of erased rows
};

// The records of a range at a revision, one after the other (0: as they are when it is made). What is written
// meanwhile does not show.
class RecordsAt {
 public:
  RecordsAt(const store::Reader& rows, layout::Generation generation, const RangeRequest& request,
            const Patience& patience);
  // None at the end, or when it is tired: the next call goes on.
  Result<std::optional<KeyRecord>> next();
  // The same into an entry whose buffers are reused; false for none.
  Result<bool> next(KeyRecord& entry);
  bool tired() const { return tired_; }
  // Of the records that it has passed, with the values that were not read.
  size_t bytes_read() const { return bytes_read_; }

 private:
  static bool within(const store::Iterator& it, BytesView start, BytesView end);
  void go_on(store::Iterator& it, BytesView end) const;
  // Why one of the two has no more: the end, or `tired_`.
  Result<> check_end(const store::Iterator& it, BytesView start, BytesView end);
  Result<bool> newest(KeyRecord& entry);
  Result<std::optional<KeyRecord>> at_revision();
  // Leaves the history of the key behind, on the way taking what is right at the revision.
  Result<std::optional<Record>> pass_history(BytesView key);

  const layout::Generation generation_;
  const bool reverse_;
  const bool keys_only_;
  const uint64_t revision_;
  const size_t keys_max_;
  size_t passed_ = 0;  // of keys_max_, since it was last tired
  bool tired_ = false;
  bool taken_ = false;  // the record at `now_`; the way to the next one may be long
  size_t bytes_read_ = 0;
  std::unique_ptr<store::Iterator> now_;
  Bytes now_start_, now_end_;
  std::unique_ptr<store::Iterator> past_;  // null: the newest are asked for
  Bytes past_start_, past_end_;
};

// Whether the key was superseded or erased after the revision.
Result<bool> superseded_since(const store::Reader& rows, layout::Generation generation, BytesView key,
                              uint64_t revision);

// Calls `see` for the keys of a range (an empty end: no end) that were superseded or erased after
// `compacted`, with whether they were after `revision`, until it returns false.
template <typename See>
Result<> each_superseded(const store::Reader& rows, layout::Generation generation, BytesView start,
                         BytesView end, uint64_t revision, uint64_t compacted, See see) {
  const Bytes last = end.empty() ? prefix_end(layout::rows_prefix(generation, layout::RowKind::history))
                                 : layout::history_bound(generation, end);
  std::unique_ptr<store::Iterator> it = rows.iterate_range(layout::history_bound(generation, start), last);
  it->skip_values();
  it->seek(layout::history_bound(generation, start));
  while (it->valid() && it->key() < last) {
    ASPEN_TRY(layout::RowName name, layout::parse_row_name(it->key().substr(layout::kGenerationBytes)));
    ASPEN_TRY(uint64_t until, layout::decode_history_end(it->value()));
    const Bytes key_last = layout::history_key(generation, name.key, UINT64_MAX);
    it->next();
    if (it->valid() && it->key() < key_last) {  // the key has more of them, of which the latest tells
      it->seek_for_prev(key_last);
      if (!it->valid()) break;
      ASPEN_TRY(until, layout::decode_history_end(it->value()));
      it->seek(key_last);
    }
    if (until <= compacted) continue;
    ASPEN_TRY(bool on, see(BytesView(name.key), until > revision));
    if (!on) return {};
  }
  return it->status();
}

// Whether a row of the store, of any kind, is only of a past before this revision: once that is compacted it
// counts for nothing.
bool is_obsolete(BytesView row_key, BytesView value, uint64_t compacted);
// For a history row, the key of the record whose value it keeps (store::Store::Origin).
std::optional<Bytes> superseded_row(BytesView row_key);

}  // namespace aspen::kv
