#include "core/kv/history.h"

#include "core/base/mutant.h"
#include "core/kv/lost_keys.h"
#include "core/kv/range_limits.h"

namespace aspen::kv {
namespace {

std::unique_ptr<store::Iterator> iterate_history(const store::Reader& rows, layout::Generation generation,
                                                 BytesView key) {
  std::unique_ptr<store::Iterator> it = rows.iterate_range(layout::history_key(generation, key, 0),
                                                           layout::history_key(generation, key, UINT64_MAX));
  it->skip_values();
  return it;
}

Record without_value(const layout::RecordHead& head) {
  return {{}, head.create_revision, head.mod_revision, head.version, head.lease};
}

Result<RecordView> load_record(store::Iterator& it, BytesView key) {
  ASPEN_TRY(const BytesView row, naming(key, it.load()));
  return layout::decode_record(row);
}

// Nothing if it is newer than the revision.
Result<std::optional<Record>> current_record(const store::Reader& rows, layout::Generation generation,
                                             BytesView key, uint64_t revision) {
  ASPEN_TRY(store::RowPtr row, naming(key, rows.find_outline(layout::record_key(generation, key))));
  if (!row) return std::nullopt;
  ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(row->value()));
  if (head.mod_revision > revision) return std::nullopt;
  ASPEN_TRY(row, naming(key, rows.fill(std::move(row))));
  ASPEN_TRY(const RecordView record, layout::decode_record(row->value()));
  return record.copy();
}

// The row of the highest mod revision that is not above this one, if it was right then.
Result<std::optional<Record>> past_record(store::Iterator& it, layout::Generation generation, BytesView key,
                                          uint64_t revision, bool keys_only) {
  const Bytes first = layout::history_key(generation, key, 0);
  it.seek_for_prev(layout::history_key(generation, key, revision));
  for (auto at = it.stopped_at(); at && *at >= first; at = it.stopped_at()) it.seek_for_prev(*at);
  if (!it.valid()) ASPEN_CHECK(it.status());
  if (!it.valid() || it.key() < first) return std::nullopt;
  ASPEN_TRY(const uint64_t until, layout::decode_history_end(it.value()));
  const bool ended = ASPEN_MUTANT("kv-read-past-the-end") ? until < revision : until <= revision;
  if (ended) return std::nullopt;
  if (keys_only) {
    ASPEN_TRY(const layout::RecordHead head, layout::decode_history_head(it.value()));
    return without_value(head);
  }
  ASPEN_TRY(const BytesView whole, naming(key, it.load()));
  ASPEN_TRY(layout::HistoryRow row, layout::decode_history(whole));
  return row.record.copy();
}

}  // namespace

Error compacted_error(uint64_t revision, uint64_t oldest) {
  Error error(Code::COMPACTED,
              fmt::format("revision {} is compacted; the oldest that is kept is {}", revision, oldest));
  error.revision = oldest;
  return error;
}

bool is_obsolete(BytesView row_key, BytesView value, uint64_t compacted) {
  if (row_key.size() <= layout::kGenerationBytes) return false;
  const auto kind =
      static_cast<layout::RowKind>(static_cast<uint8_t>(row_key[layout::kGenerationBytes]) & ~kSystemKindBit);
  if (ASPEN_MUTANT("kv-drop-goes-too-far")) compacted += 2;
  if (kind == layout::RowKind::history) {
    wire::Reader head(value);
    return head.u64() <= compacted && head.ok();
  }
  if (kind != layout::RowKind::changes) return false;
  Result<layout::RowName> name = layout::parse_row_name(row_key.substr(layout::kGenerationBytes));
  return name && name->number < compacted;
}

std::optional<Bytes> superseded_row(BytesView row_key) {
  if (row_key.size() <= layout::kGenerationBytes) return std::nullopt;
  const Result<layout::RowName> name = layout::parse_row_name(row_key.substr(layout::kGenerationBytes));
  if (!name || name->kind != layout::RowKind::history) return std::nullopt;
  return layout::record_key({0, name->keyspace}, name->key)
      .replace(0, layout::kGenerationBytes, row_key.substr(0, layout::kGenerationBytes));
}

Result<std::optional<Record>> record_at(const store::Reader& rows, layout::Generation generation,
                                        BytesView key, uint64_t revision) {
  ASPEN_TRY(std::optional<Record> current, current_record(rows, generation, key, revision));
  if (current) return current;
  std::unique_ptr<store::Iterator> it = iterate_history(rows, generation, key);
  return past_record(*it, generation, key, revision, false);
}

Result<Record> record_put_at(const store::Reader& rows, layout::Generation generation, BytesView key,
                             uint64_t revision) {
  ASPEN_TRY(std::optional<Record> current, current_record(rows, generation, key, revision));
  if (current && current->mod_revision == revision) return *std::move(current);
  ASPEN_TRY(const std::optional<Bytes> row,
            naming(key, rows.get(layout::history_key(generation, key, revision))));
  if (!row) return fail(Code::CORRUPT, "no record of a key that revision {} put", revision);
  ASPEN_TRY(layout::HistoryRow past, layout::decode_history(*row));
  return past.record.copy();
}

Result<bool> superseded_since(const store::Reader& rows, layout::Generation generation, BytesView key,
                              uint64_t revision) {
  std::unique_ptr<store::Iterator> it = iterate_history(rows, generation, key);
  it->seek_for_prev(layout::history_key(generation, key, UINT64_MAX));  // the latest tells
  if (!it->valid() || it->key() < layout::history_key(generation, key, 0)) {
    ASPEN_CHECK(it->status());
    return false;
  }
  ASPEN_TRY(const uint64_t until, layout::decode_history_end(it->value()));
  return until > revision;
}

RecordsAt::RecordsAt(const store::Reader& rows, layout::Generation generation, const RangeRequest& request,
                     const Patience& patience)
    : generation_(generation),
      reverse_(request.reverse),
      keys_only_(request.keys_only),
      revision_(request.revision),
      keys_max_(patience.keys_max) {
  auto place = [this](store::Iterator& it, const Bytes& start, const Bytes& end) {
    it.skip_values();
    if (!reverse_) return it.seek(start);
    it.seek_for_prev(end);
    if (it.valid() && it.key() >= end) it.prev();
  };
  const Bytes records = layout::records_prefix(generation);
  now_start_ = records + request.start;
  now_end_ = request.end.empty() ? prefix_end(records) : records + request.end;
  now_ = rows.scan({now_start_, now_end_}, patience.marks_max);
  place(*now_, now_start_, now_end_);
  if (revision_ == 0) return;
  past_start_ = layout::history_bound(generation, request.start);
  past_end_ = request.end.empty() ? prefix_end(layout::rows_prefix(generation, layout::RowKind::history))
                                  : layout::history_bound(generation, request.end);
  past_ = rows.scan({past_start_, past_end_}, patience.marks_max);
  place(*past_, past_start_, past_end_);
}

bool RecordsAt::within(const store::Iterator& it, BytesView start, BytesView end) {
  if (!it.valid()) return false;
  const BytesView key = it.key();
  return key >= start && key < end;
}

Result<> RecordsAt::check_end(const store::Iterator& it, BytesView start, BytesView end) {
  const std::optional<Bytes> at = it.stopped_at();
  tired_ |= at && (reverse_ ? *at >= start : *at < end) && !ASPEN_MUTANT("kv-range-ends-among-marks");
  return it.status();
}

void RecordsAt::go_on(store::Iterator& it, BytesView end) const {
  const std::optional<Bytes> at = it.stopped_at();
  if (!at) return;
  if (!reverse_) return it.seek(*at);
  it.seek_for_prev(*at);
  if (it.valid() && it.key() >= end) it.prev();
}

Result<std::optional<KeyRecord>> RecordsAt::next() {
  KeyRecord entry;
  ASPEN_TRY(const bool found, next(entry));
  if (!found) return std::nullopt;
  return entry;
}

Result<bool> RecordsAt::next(KeyRecord& entry) {
  if (std::exchange(tired_, false)) {
    passed_ = 0;
    go_on(*now_, now_end_);
    if (past_) go_on(*past_, past_end_);
  }
  if (!past_) return newest(entry);
  ASPEN_TRY(std::optional<KeyRecord> found, at_revision());
  if (found) entry = *std::move(found);
  return found.has_value();
}

Result<bool> RecordsAt::newest(KeyRecord& entry) {
  if (std::exchange(taken_, false)) reverse_ ? now_->prev() : now_->next();
  if (!within(*now_, now_start_, now_end_)) {
    ASPEN_CHECK(check_end(*now_, now_start_, now_end_));
    return false;
  }
  entry.key.assign(now_->key().substr(layout::kRecordsPrefixBytes));
  if (keys_only_) {
    ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(now_->value()));
    bytes_read_ += entry.key.size() + head.value_size;
    entry.record = without_value(head);
    return taken_ = true;
  }
  ASPEN_TRY(const RecordView record, load_record(*now_, entry.key));
  bytes_read_ += entry.key.size() + record.value.size();
  Bytes value = std::move(entry.record.value);
  value.assign(record.value);
  entry.record = {std::move(value), record.create_revision, record.mod_revision, record.version,
                  record.lease};
  taken_ = true;
  return true;
}

Result<std::optional<KeyRecord>> RecordsAt::at_revision() {
  const size_t read_before = bytes_read_;
  if (ASPEN_MUTANT("kv-range-rests-only-in-gaps")) passed_ = 0;
  for (;;) {
    tired_ = passed_ >= keys_max_;
    const bool has_now = within(*now_, now_start_, now_end_);
    const bool has_past = within(*past_, past_start_, past_end_) && !ASPEN_MUTANT("kv-range-misses-history");
    // What one of them still has is not the state when the other one has failed.
    if (!has_now) ASPEN_CHECK(check_end(*now_, now_start_, now_end_));
    if (!has_past && !ASPEN_MUTANT("kv-range-misses-failed-history")) {
      ASPEN_CHECK(check_end(*past_, past_start_, past_end_));
    }
    if (tired_) return std::nullopt;
    if (!has_now && !has_past) return std::nullopt;
    BytesView now_key;
    layout::RowName past;
    if (has_now) now_key = now_->key().substr(layout::kRecordsPrefixBytes);
    if (has_past) {
      ASPEN_TRY(past, layout::parse_row_name(past_->key().substr(layout::kGenerationBytes)));
    }
    const bool now_first = !has_past || (has_now && (reverse_ ? now_key >= past.key : now_key <= past.key));
    const bool past_first = !has_now || (has_past && (reverse_ ? past.key >= now_key : past.key <= now_key));
    Bytes key(now_first ? now_key : BytesView(past.key));
    std::optional<Record> found;
    if (now_first) {
      ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(now_->value()));
      if (head.mod_revision <= revision_) found = without_value(head);
      if (found && !keys_only_) {
        ASPEN_TRY(const RecordView record, load_record(*now_, key));
        found->value = record.value;
      }
      bytes_read_ += head.value_size;
      reverse_ ? now_->prev() : now_->next();
    }
    if (past_first) {
      bytes_read_ += past_->value().size();
      ASPEN_TRY(std::optional<Record> before, pass_history(key));
      if (!found) found = std::move(before);
    }
    bytes_read_ += key.size();
    if (!found || past_first) ++passed_;
    if (!found) {
      tired_ = bytes_read_ - read_before > limits::kRangeReadBytesMax;
      if (tired_) return std::nullopt;
      continue;
    }
    return KeyRecord{std::move(key), *std::move(found)};
  }
}

Result<std::optional<Record>> RecordsAt::pass_history(BytesView key) {
  ASPEN_TRY(std::optional<Record> found, past_record(*past_, generation_, key, revision_, keys_only_));
  if (reverse_) {
    past_->seek_for_prev(layout::history_key(generation_, key, 0));
  } else {
    past_->seek(layout::history_key(generation_, key, UINT64_MAX));
  }
  return found;
}

}  // namespace aspen::kv
